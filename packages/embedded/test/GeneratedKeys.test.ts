/** Which admin keys a node accepts without --admin-key-file, and who can read them. */
import { chmodSync, mkdtempDisposableSync, readFileSync, statSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { CHALLENGE_HEADER, isPrivateFolder, proofOf } from "@chronik-effect/admin/transport/LocalKey.ts"
import { expect, it, vi } from "vitest"
import { generateKeys } from "../src/broker/GeneratedKeys.ts"

const STORED = "sixteen-letters."
const textsOf = (keys: ReadonlyArray<Uint8Array>) => keys.map((key) => Buffer.from(key).toString())

it.each([
  [STORED, true],
  [STORED.slice(1), false],
  [`${STORED} a`, false],
  [`a ${STORED}`, false],
  ["", false]
])("the stored key %j stays valid: %s", (text, isKept) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-keys-"))
  const file = join(folder.path, "admin.key")
  writeFileSync(file, `${text}\n`, { mode: 0o644 })
  const keys = generateKeys(folder.path, expect.fail)
  keys.onServing()
  const [own, stored] = textsOf(keys.accepted)
  expect([own, stored]).toEqual([expect.stringMatching(/^.{43}$/), isKept ? text : expect.stringMatching(/^.{43}$/)])
  expect(readFileSync(file, "utf8")).toBe(`${stored}\n`)
  if (process.platform !== "win32") expect(statSync(file).mode & 0o777).toBe(0o600)
})

it("a node proves its own key for one challenge, without showing it", () => {
  const { accepted, prove } = generateKeys(undefined, expect.fail)
  const [own, stored] = textsOf(accepted) as [string, string]
  expect([prove({ [CHALLENGE_HEADER]: "a" }), prove({})]).toEqual([proofOf(own, "a"), undefined])
  expect(new Set([own, proofOf(own, "a"), proofOf(own, "b"), proofOf(stored, "a")]).size).toBe(4)
})

it.skipIf(process.platform === "win32").each([
  [0o700, true],
  [0o750, false],
  [0o702, false]
])("a folder with the mode %i may hold a key: %s", (mode, isPrivate) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-keys-"))
  chmodSync(folder.path, mode)
  expect(isPrivateFolder(folder.path)).toBe(isPrivate)
})

it.skipIf(process.platform === "win32")("neither a file nor another user's folder may hold a key", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-keys-"))
  writeFileSync(join(folder.path, "file"), "", { mode: 0o600 })
  expect(isPrivateFolder(join(folder.path, "file"))).toBe(false)
  using _ = vi.spyOn(process as Required<typeof process>, "geteuid").mockReturnValue(statSync(folder.path).uid + 1)
  expect(isPrivateFolder(folder.path)).toBe(false)
})
