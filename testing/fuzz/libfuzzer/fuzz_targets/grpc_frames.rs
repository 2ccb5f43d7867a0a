#![no_main]

parser_fuzz::target!(GRPC_FRAMES);
