#![no_main]

parser_fuzz::target!(LINK_HEADER);
