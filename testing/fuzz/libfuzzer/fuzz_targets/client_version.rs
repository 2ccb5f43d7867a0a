#![no_main]

parser_fuzz::target!(CLIENT_VERSION);
