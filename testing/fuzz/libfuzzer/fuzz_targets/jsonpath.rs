#![no_main]

parser_fuzz::target!(JSONPATH);
