#![no_main]

parser_fuzz::target!(KUBERNETES_QUANTITY);
