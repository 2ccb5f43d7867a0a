#![no_main]

parser_fuzz::target!(GO_DURATION);
