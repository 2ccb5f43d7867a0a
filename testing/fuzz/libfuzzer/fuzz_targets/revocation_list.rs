#![no_main]

parser_fuzz::target!(REVOCATION_LIST);
