/*
 * Builds the package when npm installs or packs a checkout. This file is plain JavaScript, so that it can report
 * missing build tools on any Node version. Until `npm ci` has run, the Node version that can run `build.ts` may be
 * missing too.
 */
import { createRequire } from "node:module"

try {
  createRequire(import.meta.url).resolve("rolldown/package.json")
} catch (error) {
  if (error.code !== "MODULE_NOT_FOUND") throw error
  process.stderr.write('Cannot build chronik-effect: its build tools are not installed. Run "npm ci" first.\n')
  process.exit(1)
}
await import("./build.ts")
