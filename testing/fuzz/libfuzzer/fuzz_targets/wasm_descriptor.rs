#![no_main]

parser_fuzz::target!(WASM_DESCRIPTOR);
