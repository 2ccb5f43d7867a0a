// Compiles src/plugin.js to a component. A plugin has no files, network, clock or randomness, so the
// features that need them are disabled. The host rejects a component that uses any of them.
import { readFile, writeFile } from 'node:fs/promises';
import { componentize } from '@bytecodealliance/componentize-js';

const { component } = await componentize({
  sourcePath: 'src/plugin.js',
  // A project created by `kubectl chain plugin new` has its own copy.
  witWorld: await readFile('../../wit/contract.wit', 'utf8'),
  worldName: 'service',
  disableFeatures: ['stdio', 'random', 'clocks', 'http', 'fetch-event'],
});
await writeFile('victoria_metrics.wasm', component);
