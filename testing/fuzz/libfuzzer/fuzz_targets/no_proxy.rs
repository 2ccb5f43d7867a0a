#![no_main]

parser_fuzz::target!(NO_PROXY);
