#![no_main]

parser_fuzz::target!(ETHEREUM_QUANTITY);
