import { mkdirSync, mkdtempDisposableSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { pathToFileURL } from "node:url"
import { valuesOf } from "@chronik-effect/embedded/broker/NodeValues.ts"
import { expect, it, onTestFinished, vi } from "vitest"
import { parse } from "../../../cli/src/args/Command.ts"
import { ROOT } from "../../../cli/src/Commands.ts"
import { backupPath } from "../../../cli/src/commands/backup/BackupPath.ts"
import { resolveSettings } from "../../../cli/src/settings/Sources.ts"
import { localPath } from "../../src/input/LocalPath.ts"

const REJECTED = "is a URL (s3://), but only local directories are supported"

it.each([
  "s3://bucket/a",
  "GS://b",
  "https://host/a",
  "s3a://b",
  "git+ssh://h/a",
  "s3:/b/a",
  "s3:https://h/b",
  " s3://b"
])("rejects %s", (url) => expect(() => localPath(url, "It")).toThrow("only local directories are supported"))

it.each(["data", "/a/b", "C:\\data", "c:/data", "C://data", "\\\\host\\share", "./s3://b", "backup-10:30", "a/b://c"])(
  "keeps the path %s",
  (path) => expect(localPath(path, "It")).toBe(path)
)

it("does not show the credentials in a URL", () => {
  expect(() => localPath("sftp://me:secret@host/a", "It")).toThrow(/^It is a URL \(sftp:\/\/\)(?!.*secret)/)
})

it("obeys a file URL, and rejects one that it would have to guess at", () => {
  expect(localPath(pathToFileURL("my data").href, "It")).toBe(resolve("my data"))
  expect(() => localPath("file:///a#b", "It")).toThrow('"#" as %23')
  expect(() => localPath("file:///a%2Fb", "It")).toThrow("is not a valid file URL")
})

it.skipIf(process.platform === "win32")("warns about data that is stored under the text of a URL", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-url-"))
  const before = process.cwd()
  onTestFinished(() => process.chdir(before))
  process.chdir(folder.path)
  mkdirSync("file:/data", { recursive: true })
  using written = vi.spyOn(process.stderr, "write").mockReturnValue(true)
  expect(resolve(localPath("file:///data", "It"))).toBe(resolve("file:/data"))
  expect(written).toHaveBeenCalledWith(expect.stringContaining("its data is on the local disk"))
  expect(() => backupPath("file:///data")).toThrow('put "./" before the URL')
})

it.each(["backup", "restore", "restore --verify-only"])(
  "%s rejects a mistyped URL before it connects",
  async (words) => {
    const parsed = parse(ROOT, [...words.split(" "), "s3:/bucket/nightly"])
    await expect(parsed.command.run!(parsed)).rejects.toThrow("The URL must start with s3://")
  }
)

it("warns about a backup directory that resembles a bucket", () => {
  using written = vi.spyOn(process.stderr, "write").mockReturnValue(true)
  expect(backupPath("s3:bucket")).toBe("./s3:bucket")
  expect(written).toHaveBeenCalledWith(expect.stringContaining("is a local directory"))
})

it("rejects a URL as the data directory from every source", () => {
  for (const command of ["serve", "cluster dev", "cluster recover"])
    expect(() => parse(ROOT, [...command.split(" "), "--data-dir", "s3://b"])).toThrow(`--data-dir ${REJECTED}`)
  const env = { CHRONIK_DATA_DIR: "s3://b" }
  expect(() => resolveSettings({ flags: new Map(), env, readFile: () => "" })).toThrow(`CHRONIK_DATA_DIR ${REJECTED}`)
  expect(() => valuesOf({ dataDir: "s3://b" })).toThrow(`dataDir ${REJECTED}`)
})
