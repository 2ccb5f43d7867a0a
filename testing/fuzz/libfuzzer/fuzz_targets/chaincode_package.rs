#![no_main]

parser_fuzz::target!(CHAINCODE_PACKAGE);
