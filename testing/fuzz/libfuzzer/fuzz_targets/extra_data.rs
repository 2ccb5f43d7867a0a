#![no_main]

parser_fuzz::target!(EXTRA_DATA);
