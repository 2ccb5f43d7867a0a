#!/usr/bin/env node
// The part of solc's command line that forge uses, so that forge downloads no compiler.
import { text } from 'node:stream/consumers';

import solc from 'solc';

console.log(process.argv.includes('--version') ? `Version: ${solc.version()}` : solc.compile(await text(process.stdin)));
