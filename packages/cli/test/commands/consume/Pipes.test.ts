/** A pipe takes more records than its reader may use. */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "vitest"
import { LAUNCHER } from "../../../../../test/support/Launcher.ts"

it.each(["--group g", "--group g --share"])(
  "consume %s is not done with records that head drops",
  { timeout: 120_000 },
  async (flags) => {
    await using broker = await startBroker({ topics: ["jobs"] })
    await broker.adminClient.alterConfigs({ kind: "group", name: "g", set: { "share.auto.offset.reset": "earliest" } })
    await broker.produce("jobs", [{ value: "a" }, { value: "b" }, { value: "c" }])
    const shell = (rest: string) =>
      promisify(execFile)("sh", [
        "-c",
        `"$0" "$1" consume jobs -b ${broker.bootstrap} ${flags} ${rest}`,
        process.execPath,
        LAUNCHER
      ])
    expect(await shell("| head -1")).toEqual({ stdout: "", stderr: expect.stringContaining("Add --count N") })
    expect((await shell("--count 1 | head -1")).stdout).toBe("a\n")
    expect((await shell("--count all | cat")).stdout).toBe("b\nc\n")
  }
)
