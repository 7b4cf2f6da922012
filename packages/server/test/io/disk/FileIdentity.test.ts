import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, statSync, utimesSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, it, onTestFinished } from "vitest"
import { identifyDirectory, identityFrom } from "../../../src/io/disk/FileIdentity.ts"

const [EXT4, FUSE] = [0xef53, 0x65735546]

it("survives a rename, but not a copy", async () => {
  const root = mkdtempSync(join(tmpdir(), "identity-"))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [first, renamed, copy] = [join(root, "first"), join(root, "renamed"), join(root, "copy")]
  mkdirSync(first)
  const touch = (): number => {
    utimesSync(root, 0, 0)
    return statSync(root).ctimeMs
  }
  // A file system's clock is coarse.
  await expect.poll(touch).toBeGreaterThan(statSync(first).ctimeMs + 1)
  const identity = identifyDirectory(first)
  renameSync(first, renamed)
  cpSync(renamed, copy, { recursive: true })
  expect(identifyDirectory(renamed)).toEqual(identity)
  expect(identifyDirectory(copy)).not.toEqual(identity)
})

it.each([
  [EXT4, 2_000_000n, { inode: "7", createdMs: 2 }],
  [FUSE, 2_000_000n, { createdMs: 2 }],
  [FUSE, 0n, {}],
  [FUSE, 9_000_000n, {}]
])("leaves out what file system %i with the creation time %s may not keep", (type, birthtimeNs, expected) => {
  const stats = { dev: 1n, ino: 7n, birthtimeNs, ctimeNs: 9_000_000n }
  expect(identityFrom(stats, stats, type)).toEqual({ device: "1", ...expected })
})
