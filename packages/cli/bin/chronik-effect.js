#!/usr/bin/env node
/*
 * The launcher. It checks Node's version, enables the V8 compile cache and loads the bundle. In a checkout whose sources
 * have changed since the last build, it loads the sources instead.
 */
"use strict"

function fail(message) {
  process.stderr.write(`${message}\n`)
  process.exit(1)
}

require("./checkNode.js").checkNode(require("../../../package.json").engines.node, fail)

const { existsSync, lstatSync, mkdirSync } = require("node:fs")
const { enableCompileCache } = require("node:module")
const { tmpdir } = require("node:os")
const { join } = require("node:path")
const { pathToFileURL } = require("node:url")

/*
 * Returns a compile cache folder that only this user can access. Node's default folder is shared by all users, and Node
 * does not check who wrote the code in it.
 */
function privateCacheFolder() {
  const uid = process.geteuid?.()
  const folder = join(tmpdir(), `chronik-effect-${uid ?? "user"}`)
  try {
    if (!existsSync(folder)) mkdirSync(folder, 0o700)
    const stats = lstatSync(folder)
    const isPrivate = uid === undefined || (stats.uid === uid && (stats.mode & 0o077) === 0)
    return stats.isDirectory() && isPrivate ? join(folder, "compile-cache") : undefined
  } catch {
    // Without a writable temporary directory, the program runs without a cache.
    return undefined
  }
}

// If NODE_COMPILE_CACHE is set, the user has chosen a folder and Node has already enabled the cache.
const cacheFolder =
  process.env.NODE_COMPILE_CACHE || process.env.NODE_DISABLE_COMPILE_CACHE ? undefined : privateCacheFolder()
// Deno has no compile cache.
if (cacheFolder !== undefined) enableCompileCache?.(cacheFolder)

const source = join(__dirname, "../src/Main.ts")
const bundle = join(__dirname, "../dist/main.cjs")
const isStale = existsSync(source) && !(existsSync(bundle) && require("../buildStamp.cjs").isCurrent())
if (isStale) import(pathToFileURL(source).href)
else if (existsSync(bundle)) require(bundle)
else
  fail(
    `The chronik-effect installation is incomplete: ${bundle} is missing. ` +
      "Install the package again, or run `npm run build` in a checkout."
  )
