const assert = require("node:assert")
const { startBroker } = require("chronik-effect/testing")

async function main() {
  const broker = await startBroker()
  assert.match(broker.bootstrap, /^127\.0\.0\.1:\d+$/)
  await broker.close()
  const imported = await import("chronik-effect/testing")
  assert.strictEqual(imported.startBroker, startBroker, "one copy, whether it is required or imported")
  assert.strictEqual(typeof require("chronik-effect").layerMemory, "function")
  assert.match(require("chronik-effect/package.json").version, /^\d/)
}

main()
