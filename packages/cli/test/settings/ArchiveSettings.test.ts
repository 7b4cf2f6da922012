import { resolve } from "node:path"
import { valuesOf } from "@chronik-effect/embedded/broker/NodeValues.ts"
import { expect, it } from "vitest"
import { parse } from "../../src/args/Command.ts"
import { ROOT } from "../../src/Commands.ts"
import { resolveSettings } from "../../src/settings/Sources.ts"
import { checkSettings } from "../../src/settings/TestingSettings.ts"

const settings = (line: string, env = {}, file = "") =>
  resolveSettings({ flags: parse(ROOT, ["serve", ...line.split(" ")]).flags, env, readFile: () => file })

it("combines flags, variables and the file", () => {
  const file = 'archive = "s3://b/p"\nrestore-at = 2026-01-31T14:05:00+01:00\n[broker]\narchive.lag.max.ms = 500'
  const env = { CHRONIK_RESTORE_FROM: "~/old", HOME: "/home/a" }
  expect(settings("--config a.toml --restore-timeline 0123456789abcdef", env, file).values).toMatchObject({
    archive: "s3://b/p",
    restore: { from: resolve("/home/a/old"), atMs: Date.UTC(2026, 0, 31, 13, 5), timeline: "0123456789abcdef" }
  })
  expect(settings("--config a.toml --archive off", env, file).values).toMatchObject({
    archive: undefined,
    isArchiveOff: true
  })
  expect(settings("--data-dir d --archive d2").values.archive).toBe(resolve("d2"))
})

it.each([
  ["--data-dir d --archive d/a", "inside the data directory"],
  ["--data-dir d/ --restore-from ./d", "inside the data directory"],
  ["--archive true", "not a switch"],
  ["--archive https://host/bucket", "must start with s3://"],
  ["--archive s3://id:hunter2@bucket", /^(?!.*hunter2).*must not contain credentials/],
  ["--set archive.retention.ms=-1", "nothing is archived without --archive"],
  ["--archive a --set archive.retention.ms=604800", "is in milliseconds, and would delete"],
  ["--restore-at 2026-01-31", "need --restore-from"],
  ["--restore-from a --restore-at 5", "must be a time"],
  ["--restore-from a --restore-timeline 1", "must be a timeline's id"]
])("rejects %s", (line, reason) => expect(() => settings(line)).toThrow(reason))

it.each(["10m", "3600000", "-1"])("accepts a retention of %s", (text) =>
  expect(() => settings(`--archive a --set archive.retention.ms=${text}`)).not.toThrow()
)

it("warns about a directory for several hosts", () => {
  const cluster = "--host 0.0.0.0 --peer 1@a:1,2@b:1,3@c:1 --cluster-secret-file s --archive a"
  expect(settings(cluster, {}, "s".repeat(32)).warnings.join()).toContain("same shared file system")
})

it("is rejected by test brokers and embedded brokers", () => {
  expect(() => checkSettings(settings("--archive a"), "--testing")).toThrow("cannot be used with an archive")
  expect(() => checkSettings(settings("--restore-from a"), "--testing")).toThrow("cannot be used with restore-from")
  expect(() => valuesOf({ config: { "archive.lag.max.ms": 500 } })).toThrow("an embedded broker has no archive")
})

it.each([
  ["--archive a --set archive.read.only=TRUE", {}, "nothing is backed up"],
  ["--restore-from a --restore-skip-damaged", {}, "Remove --restore-skip-damaged"],
  ["--archive a", { CHRONIK_ARCHIVE_LAG_MAX_MS: "500" }, "Did you mean CHRONIK_BROKER_ARCHIVE_LAG_MAX_MS?"]
])("warns about %s with %o", (line, env, text) => expect(settings(line, env).warnings.join()).toContain(text))
