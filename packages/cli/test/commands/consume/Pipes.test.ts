/** A pipe takes more records than its reader may use. */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { LAUNCHER } from "../../../../../test/support/Launcher.ts"

const consume = (bootstrap: string, rest: string) =>
  promisify(execFile)("sh", ["-c", `"$0" "$1" consume jobs -b ${bootstrap} -g g ${rest}`, process.execPath, LAUNCHER])

it("consume --share accepts no record that head drops", { timeout: 120_000 }, async () => {
  await using broker = await startBroker({ topics: ["jobs"] })
  await broker.adminClient.alterConfigs({ kind: "group", name: "g", set: { "share.auto.offset.reset": "earliest" } })
  await broker.produce("jobs", [{ value: "a" }, { value: "b" }, { value: "c" }])
  const shell = (rest: string) => consume(broker.bootstrap, `--share ${rest}`)
  expect(await shell("| head -1")).toEqual({ stdout: "", stderr: expect.stringContaining("Add --count N") })
  expect((await shell("--count 1 | head -1")).stdout).toBe("a\n")
  expect((await shell("--count all | cat")).stdout).toBe("b\nc\n")
})

it("consume --group commits nothing that a closed pipe has not taken, and leaves", { timeout: 120_000 }, async () => {
  await using broker = await startBroker({ topics: ["jobs"] })
  // The record is larger than a pipe's buffer.
  const value = "a".repeat(500_000)
  await broker.produce("jobs", { value })
  expect(await consume(broker.bootstrap, "| head -c 1")).toEqual({ stdout: "a", stderr: "" })
  expect(await broker.adminClient.groups()).not.toMatchObject({ groups: [{ state: "Stable" }] })
  expect((await consume(broker.bootstrap, "| cat")).stdout).toHaveLength(value.length + 1)
  expect((await consume(broker.bootstrap, "| cat")).stdout).toBe("")
})
