/*
 * Records what the bundle was built from, so that the launcher and `build.ts --if-changed` can tell whether it is current.
 * This file is plain JavaScript, because loading Node's type stripper would take longer than the check.
 */
"use strict"
const { readdirSync, readFileSync, statSync, writeFileSync } = require("node:fs")
const { createHash } = require("node:crypto")
const { join } = require("node:path")

const REPOSITORY = join(__dirname, "../..")
const STAMP = join(__dirname, "dist/stamp.json")
const NOT_INPUTS = /\/(\.|node_modules$)|^packages\/[^/]+\/(dist|test)$/

/** @type {(folder: string) => string[]} */
const filesIn = (folder) =>
  readdirSync(`${REPOSITORY}/${folder}`, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`
    if (NOT_INPUTS.test(path)) return []
    return entry.isDirectory() ? filesIn(path) : path
  })

/** @type {() => string[]} */
const sources = () => ["package.json", "package-lock.json", "tsconfig.json", ...filesIn("packages").sort()]

/** @type {(paths: readonly string[], read: (file: string) => string | Buffer) => string} */
function digest(paths, read) {
  const hash = createHash("sha256")
  for (const path of paths) hash.update(`\0${path}\0`).update(read(`${REPOSITORY}/${path}`))
  return hash.digest("hex")
}

/**
 * Includes the change time, which `cp -p` and `tar` cannot set back.
 * @type {(file: string) => string}
 */
function readStatus(file) {
  const { size, mtimeMs, ctimeMs } = statSync(file)
  return `${size} ${mtimeMs} ${ctimeMs}`
}

/**
 * Returns whether a complete build has used exactly the present files. Like git, it reads them only if their status has changed.
 * @type {() => boolean}
 */
exports.isCurrent = () => {
  try {
    const { manifests, dependencies, status, content } = JSON.parse(readFileSync(STAMP, "utf8"))
    if (digest(manifests, readFileSync) !== dependencies) return false
    const paths = sources()
    return digest(paths, readStatus) === status || digest(paths, readFileSync) === content
  } catch (error) {
    // No build has finished, an input is gone, or a power failure has damaged the stamp.
    if (error.code === "ENOENT" || error instanceof SyntaxError) return false
    throw error
  }
}

/**
 * Call this before a build reads its sources, and call the result afterward, with the `package.json` of each bundled dependency.
 * The bundle does not become current if a source has changed in between.
 * @type {() => (manifests: readonly string[]) => void}
 */
exports.beginBuild = () => {
  const [status, content] = [digest(sources(), readStatus), digest(sources(), readFileSync)]
  return (manifests) => {
    if (digest(sources(), readStatus) !== status) return
    const dependencies = digest(manifests, readFileSync)
    writeFileSync(STAMP, JSON.stringify({ manifests, dependencies, status, content }))
  }
}
