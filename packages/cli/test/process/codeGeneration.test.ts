/** A process that forbids `new Function` cannot compile the codecs of the Kafka protocol. */
import { spawnSync } from "node:child_process"
import { expect, it } from "vitest"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"

it("a node without code generation does not start, and names the flag", () => {
  const flag = "--disallow-code-generation-from-strings"
  const serve = ["serve", "--ephemeral", "--kafka-port", "0", "--admin-port", "0"]
  const { status, stdout, stderr } = spawnSync(process.execPath, [flag, LAUNCHER, ...serve], {
    encoding: "utf8",
    timeout: 30_000
  })
  expect(stderr).toMatch(new RegExp(`^error: chronik-effect cannot compile .* Start it without ${flag}\\.\\n$`))
  expect([status, stdout]).toEqual([1, ""])
})
