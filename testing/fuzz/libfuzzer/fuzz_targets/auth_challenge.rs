#![no_main]

parser_fuzz::target!(AUTH_CHALLENGE);
