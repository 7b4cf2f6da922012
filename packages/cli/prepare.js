/*
 * Builds the package when npm installs or packs a checkout. This file is plain JavaScript, so that it can report an old
 * Node, which could not load `build.ts`.
 */
import { createRequire } from "node:module"
import { checkNode } from "./bin/checkNode.js"

const require = createRequire(import.meta.url)

function fail(message) {
  process.stderr.write(`${message}\n`)
  process.exit(1)
}

checkNode(require("../../package.json").engines.node, fail)
try {
  require.resolve("rolldown/package.json")
} catch (error) {
  if (error.code !== "MODULE_NOT_FOUND") throw error
  fail('Cannot build chronik-effect: its build tools are not installed. Run "npm ci" first.')
}
await import("./build.ts")
