const assert = require("node:assert")

// Node 18 lacks this function.
const { getBuiltinModule } = process
process.getBuiltinModule = undefined
assert.throws(() => require("chronik-effect/testing"), /needs Node 22\.19 or newer/)
process.getBuiltinModule = getBuiltinModule

const { startBroker } = require("chronik-effect/testing")

async function main() {
  const broker = await startBroker()
  assert.match(broker.bootstrap, /^127\.0\.0\.1:\d+$/)
  await broker.close()
  const imported = await import("chronik-effect/testing")
  assert.strictEqual(imported.startBroker, startBroker, "one copy, whether it is required or imported")
  assert.strictEqual(typeof require("chronik-effect").layerMemory, "function")
  assert.match(require("chronik-effect/package.json").version, /^\d/)
  // Jest 27 ignores "exports", and finds this file.
  await assert.rejects(import("../node_modules/chronik-effect/testing/index.js"), /needs Jest 28 or newer/)
}

main()
