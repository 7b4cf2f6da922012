// Checks what a user sees when tests fail, and that Jest still exits by itself.
const assert = require("node:assert")
const { spawnSync } = require("node:child_process")
const { readdirSync } = require("node:fs")
const { stripVTControlCharacters } = require("node:util")

const jest = [require.resolve("jest/bin/jest"), "--testRegex", "failing.js$"]
const env = { ...process.env, CHRONIK_SAVE_ON_FAILURE: "saved" }
const { status, stdout, stderr } = spawnSync(process.execPath, jest, { env, encoding: "utf8", timeout: 60_000 })
const output = stripVTControlCharacters(stdout + stderr)
const sectionOf = (name) => output.split("● ").find((section) => section.startsWith(name)) ?? output

assert.strictEqual(status, 1, output)
assert.match(output, /7 failed, 1 passed, 8 total/)
assert.match(sectionOf("awaited inside"), /The callback ran/)
assert.match(output, /The callback of withBroker\(\) never ran/)
assert.match(sectionOf("done callback"), /there is no "done" callback/)
assert.match(sectionOf("generator"), /a generator, which never ran/)
assert.match(sectionOf("wrong value"), /- +"value": "pen",\s+\+ +"value": "book"/)
assert.match(sectionOf("unused fault"), /disconnect before Produce/)
for (const name of ["wrong value", "node assertion", "unused fault"]) assert.match(sectionOf(name), /serve --data-dir/)
assert.match(output, /"hangs" did not finish/)
assert.strictEqual(readdirSync("saved").length, 6)
assert.doesNotMatch(output, /did not exit|torn down|Cannot log after/)
