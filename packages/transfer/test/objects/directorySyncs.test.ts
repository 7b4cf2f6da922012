/**
 * The order of a directory store's system calls, which decides what a power failure keeps. The store does not use
 * `Disk`, so no crash sweep reaches it. The calls are real, and only observed.
 *
 * @isolated It wraps functions of `node:fs`.
 */
import fs from "node:fs"
import { syncBuiltinESMExports } from "node:module"
import { tmpdir } from "node:os"
import { join, relative } from "node:path"
import { promisify } from "node:util"
import { Effect } from "effect"
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { openStore } from "../../src/objects/Open.ts"

const run = Effect.runPromise
const CHUNKS = [Uint8Array.of(1), Uint8Array.of(2)]

/** `calls` gets each call that changes the disk, when it has completed. The call that `failing` names fails. */
async function observedStore(failing?: string) {
  const parent = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "chronik-objects-")))
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
    fs.rmSync(parent, { recursive: true })
  })
  const calls: Array<string> = []
  let running = 0
  const observe = async <A>(verb: string, target: unknown, perform: () => Promise<A>): Promise<A> => {
    const path = typeof target === "number" ? fs.readlinkSync(`/proc/self/fd/${target}`) : String(target)
    const call = `${verb} /${relative(parent, path).replace(/[\da-f-]{36}$/, "new")}`
    if (call === failing) throw Object.assign(new Error("EIO: i/o error"), { code: "EIO" })
    if (running++ > 0) calls.push(`${call} starts too early`)
    const result = await perform().finally(() => running--)
    calls.push(call)
    return result
  }
  /** `pathAt` is the position of the path among the arguments. A method of a file has none. */
  const wrap = (owner: object, method: string, verb: string, pathAt?: number): void => {
    const methods = owner as Record<string, (...args: Array<unknown>) => Promise<unknown>>
    const real = methods[method]!
    vi.spyOn(methods, method).mockImplementation(function (this: { fd: number }, ...args) {
      return observe(verb, pathAt === undefined ? this.fd : args[pathAt], () => real.apply(this, args))
    })
  }
  await using file = await fs.promises.open(import.meta.filename)
  for (const method of ["write", "writev", "writeFile"]) wrap(Object.getPrototypeOf(file), method, "write")
  for (const method of ["sync", "datasync"]) wrap(Object.getPrototypeOf(file), method, "sync")
  for (const method of ["mkdir", "unlink"]) wrap(fs.promises, method, method, 0)
  wrap(fs.promises, "rename", "rename to", 1)
  const fsync = promisify(fs.fsync)
  vi.spyOn(fs, "fsync").mockImplementation((descriptor, done) => {
    observe("sync", descriptor, () => fsync(descriptor)).then(() => done(null), done)
  })
  syncBuiltinESMExports()
  return { calls, store: await run(Effect.scoped(openStore(join(parent, "store"), {}))) }
}

describe.runIf(process.platform === "linux")("a directory store", () => {
  it("makes an object's folders, its bytes and then its name durable before it reports success", async () => {
    const { store, calls } = await observedStore()
    await run(store.put("a/b", CHUNKS))
    expect(calls).toEqual([
      ...["mkdir /store", "sync /", "mkdir /store/.incomplete", "sync /store", "mkdir /store/a", "sync /store"],
      ...["write /store/.incomplete/new", "sync /store/.incomplete/new", "rename to /store/a/b", "sync /store/a"]
    ])
  })

  it("makes deletions durable in each folder", async () => {
    const { store, calls } = await observedStore()
    for (const key of ["a/1", "b/1"]) await run(store.put(key, CHUNKS))
    calls.length = 0
    await run(store.remove(["a/1", "b/1"]))
    expect(calls).toEqual(["unlink /store/a/1", "unlink /store/b/1", "sync /store/a", "sync /store/b"])
  })

  it.each([
    ["sync /store", 0],
    ["sync /store/.incomplete/new", 0],
    ["sync /store/a", 1]
  ])("reports a failure of %s, and has then published %i objects", async (call, count) => {
    const { store } = await observedStore(call)
    await expect(run(store.put("a/b", CHUNKS))).rejects.toThrow("EIO")
    expect((await run(store.list(""))).objects).toHaveLength(count)
  })
})
