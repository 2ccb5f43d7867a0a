// Compiles the contracts of this folder with solc's default settings, and writes NAME.abi and NAME.bin to the given folder.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import solc from 'solc';

const names = ['Token', 'Opcodes'];
const read = (path) => readFileSync(new URL(path, import.meta.url), 'utf8');
const input = {
  language: 'Solidity',
  sources: Object.fromEntries(names.map((name) => [name, { content: read(`${name}.sol`) }])),
  settings: { outputSelection: { '*': { '*': ['abi', 'evm.bytecode.object', 'metadata'] } } },
};
const output = JSON.parse(solc.compile(JSON.stringify(input), { import: (path) => ({ contents: read(`node_modules/${path}`) }) }));
const errors = (output.errors ?? []).filter((error) => error.severity === 'error');
if (errors.length > 0) throw new Error(errors.map((error) => error.formattedMessage).join('\n'));

for (const name of names) {
  const { abi, evm, metadata } = output.contracts[name][name];
  writeFileSync(join(process.argv[2], `${name}.abi`), JSON.stringify(abi));
  writeFileSync(join(process.argv[2], `${name}.bin`), `0x${evm.bytecode.object}`);
  console.log(`compiled ${name} with solc ${solc.version()} for ${JSON.parse(metadata).settings.evmVersion}`);
}
