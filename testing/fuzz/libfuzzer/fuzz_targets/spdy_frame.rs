#![no_main]

parser_fuzz::target!(SPDY_FRAME);
