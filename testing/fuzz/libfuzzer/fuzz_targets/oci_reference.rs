#![no_main]

parser_fuzz::target!(OCI_REFERENCE);
