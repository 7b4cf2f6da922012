import { DiskError, type DiskOperation } from "@chronik-effect/server/io/disk/Disk.ts"
import { shortageOf } from "@chronik-effect/server/storage/directory/Shortage.ts"
import { damageError, StorageError, storageError } from "@chronik-effect/server/storage/segment/StorageError.ts"
import { expect, it } from "vitest"

const PATH = "/data/topics/errors.ENOSPC.EMFILE.ENOMEM-0/0.log"

it.each<[DiskOperation, string, string | undefined, boolean]>([
  ["write", "ENOSPC", "space", false],
  ["open", "EDQUOT", "space", false],
  ["write", "ESHORT", "space", false],
  ["open", "EMFILE", "descriptors", false],
  ["list", "ENFILE", "descriptors", false],
  ["read", "ENOMEM", "memory", false],
  ["read", "EAGAIN", "memory", false],
  ["write", "EIO", undefined, false],
  ["read", "EIO", undefined, true],
  ["read", "EOF", undefined, true]
])("%s with %s is judged by its code, also after it is wrapped", (operation, code, shortage, isDamage) => {
  const error = new DiskError({ operation, path: PATH, code })
  const wrapped = storageError("/data", storageError(PATH, error))
  expect([shortageOf(error), shortageOf(wrapped), wrapped.isDamage]).toEqual([shortage, shortage, isDamage])
  expect(wrapped.reason).toEqual({ _tag: "disk-error", operation, path: PATH, code })
})

it("finds the code of a system error, and none in a text", () => {
  expect(shortageOf(Object.assign(new Error("no memory"), { code: "ENOMEM" }))).toBe("memory")
  expect(shortageOf(new Error("ENOSPC"))).toBeUndefined()
  expect(shortageOf(damageError(PATH, "ENOSPC"))).toBeUndefined()
})

it("counts a lost codec thread as a shortage, because it says nothing about the log", () => {
  const error = new StorageError({ path: "memory", reason: { _tag: "codec-thread-failed", detail: "it has exited" } })
  expect([shortageOf(error), error.isDamage]).toEqual(["memory", false])
})
