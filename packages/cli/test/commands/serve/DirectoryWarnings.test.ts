import { join } from "node:path"
import { expect, it } from "vitest"
import {
  archiveWarnings,
  type DirectoryFacts,
  directoryWarnings,
  storageOf
} from "../../../src/commands/serve/DirectoryWarnings.ts"

const EXT4 = 0xef53
const SOUND: DirectoryFacts = { path: "/var/lib/chronik", fileSystem: EXT4, owner: 999, user: 999 }

it.each<readonly [Partial<DirectoryFacts>, string]>([
  [{ path: "/tmp/kafka-logs" }, "is in a temporary folder"],
  [{ path: "/var/tmp/data" }, "is in a temporary folder"],
  [{ path: "/private/tmp/data", fileSystem: undefined }, "is in a temporary folder"],
  [{ user: 0 }, "run: chown -R 999 /var/lib/chronik"]
])("serve warns about a data directory with %j", (facts, warning) => {
  expect(directoryWarnings({ ...SOUND, ...facts })).toEqual([expect.stringContaining(warning)])
})

it.each<Partial<DirectoryFacts>>([
  {},
  { path: "/tmpdata" },
  { path: "/srv/tmp/data" },
  { user: 0, owner: 0 },
  { owner: 0 }
])("serve does not warn about a data directory with %j", (facts) => {
  expect(directoryWarnings({ ...SOUND, ...facts })).toEqual([])
})

it.each([
  [0x01021994, "memory"],
  [0x794c7630, "container"],
  [EXT4, undefined]
])("the volatile storage of file system %i is %s", (fileSystem, storage) => {
  expect(storageOf({ ...SOUND, fileSystem })).toBe(storage)
})

it("warns about an archive on the data directory's file system, even before it exists", () => {
  const archive = join(import.meta.dirname, "unmounted", "archive")
  expect(archiveWarnings(archive, import.meta.dirname)).toEqual([
    expect.stringContaining("one disk failure loses both")
  ])
  expect(archiveWarnings(archive, undefined).join()).not.toContain("one disk failure")
})
