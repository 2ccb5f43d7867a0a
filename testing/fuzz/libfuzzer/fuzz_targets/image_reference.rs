#![no_main]

parser_fuzz::target!(IMAGE_REFERENCE);
