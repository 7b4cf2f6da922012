#!/usr/bin/env node
/*
 * The launcher. It uses only Node 4 syntax (no const, arrow functions or import statements), so that an old Node can
 * parse it and report which version is needed. On a supported Node it enables the V8 compile cache and loads the
 * bundle. In a checkout whose sources have changed since the last build, it loads the sources instead.
 */
"use strict"
var NEEDED = [22, 19]
var found = process.versions.node.split(".").map(Number)
if (found[0] < NEEDED[0] || (found[0] === NEEDED[0] && found[1] < NEEDED[1])) {
  process.stderr.write(
    "chronik-effect needs Node " +
      NEEDED.join(".") +
      " or newer and this is Node " +
      process.versions.node +
      " (" +
      process.execPath +
      "): install a newer one from https://nodejs.org or with your version manager, and try again.\n"
  )
  process.exit(1)
}
var fs = require("node:fs")
var path = require("node:path")
var url = require("node:url")
/*
 * Returns a compile cache folder that only this user can access. Node's default folder is shared by all users, and Node
 * does not check who wrote the code in it.
 */
function privateCacheFolder() {
  var uid = process.geteuid ? process.geteuid() : "user"
  var folder = path.join(require("node:os").tmpdir(), ["chronik-effect", uid].join("-"))
  var stats
  try {
    if (!fs.existsSync(folder)) fs.mkdirSync(folder, 0o700)
    stats = fs.lstatSync(folder)
  } catch (_error) {
    /* Without a writable temporary directory the program runs without a cache. */
    return undefined
  }
  var isPrivate = !process.geteuid || (stats.uid === uid && (stats.mode & 0o077) === 0)
  return stats.isDirectory() && isPrivate ? path.join(folder, "compile-cache") : undefined
}
/* If NODE_COMPILE_CACHE is set, the user has chosen a folder and Node has already enabled the cache. */
var cacheFolder =
  process.env.NODE_COMPILE_CACHE || process.env.NODE_DISABLE_COMPILE_CACHE ? undefined : privateCacheFolder()
/* Deno has no compile cache. */
var enableCompileCache = require("node:module").enableCompileCache
if (cacheFolder && enableCompileCache) enableCompileCache(cacheFolder)
var root = path.join(__dirname, "..")
var source = path.join(root, "src", "Main.ts")
var bundle = path.join(root, "dist", "main.cjs")
var isStale = fs.existsSync(source) && !(fs.existsSync(bundle) && require("../buildStamp.cjs").isCurrent())
var entry = isStale ? source : bundle
if (!fs.existsSync(entry)) {
  process.stderr.write(
    "The chronik-effect installation is incomplete: " +
      bundle +
      " is missing. Install the package again, or run `npm run build` in a checkout.\n"
  )
  process.exit(1)
}
if (entry === bundle) require(bundle)
else require("./load.js")(url.pathToFileURL(source).href)
