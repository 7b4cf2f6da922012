// Only a resolver that ignores "exports" in package.json finds this folder. The test kit is packages/testkit/src/index.ts.
throw new Error(
  'chronik-effect needs Jest 28 or newer, or another tool that supports "exports" in package.json. Upgrade it, or ' +
    'start the broker outside your tests with "npx chronik-effect serve --testing".'
)
