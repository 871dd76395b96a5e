import { createRequire } from 'node:module';

// npx installs these packages beside eslint, outside this repository.
const require = createRequire(process.argv[1]);
const globals = require('globals');

export default [
  require('@eslint/js').configs.recommended,
  { languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
