#![no_main]

parser_fuzz::target!(DEVICE_ID);
