/* The one check of Node's version. The launcher and `prepare.js` call it, and the build copies it into each library. */
"use strict"

/**
 * Calls `fail` with a message if Node is older than `range`, which is `engines.node` of the package.
 * @type {(range: string, fail: (message: string) => never) => void}
 */
exports.checkNode = (range, fail) => {
  const needed = Number(range.slice(">=".length))
  // A browser, in which the admin client runs too, has no version.
  const found = globalThis.process?.versions?.node
  if (Number.parseInt(found, 10) < needed)
    fail(
      `chronik-effect needs Node ${needed} or newer, and this is Node ${found} (${process.execPath}). ` +
        "Install a newer one from https://nodejs.org or with your version manager."
    )
}
