import * as fs from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Effect } from "effect"
import { beforeEach, expect, it } from "vitest"
import { inTurn, ObjectFiles } from "../../src/io/ObjectFiles.ts"
import { openStore } from "../../src/objects/Open.ts"

const run = Effect.runPromise
const open = (path: string) => run(Effect.scoped(openStore(path, {})))
let root: string
beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), "chronik-objects-"))
  return () => fs.rmSync(root, { recursive: true })
})

it.skipIf(process.platform === "win32")("creates private files, and only inside its directory", async () => {
  const store = await open(join(root, "new"))
  await run(store.put("a/b", []))
  expect(["", "a", "a/b"].map((name) => fs.statSync(join(root, "new", name)).mode & 0o777)).toEqual([
    0o700, 0o700, 0o600
  ])
  for (const call of [
    store.put("../x", []),
    store.get("a/../../x"),
    store.list("../"),
    store.remove(["a/b", "../x"])
  ]) {
    await expect(run<unknown, unknown>(call)).rejects.toThrow("is not a valid name")
  }
  await expect(run((await open(join(root, "new/a/b"))).list(""))).rejects.toThrow("Use the path of a directory")
})

it("removes what killed and interrupted writes leave, but not the file of a running write", async () => {
  const [killed, running] = ["a".repeat(36), "b".repeat(36)]
  const folder = join(root, ".incomplete")
  fs.mkdirSync(folder)
  for (const name of [killed, running]) fs.writeFileSync(join(folder, name), "")
  fs.utimesSync(join(folder, killed), 1, 1)
  const files = new ObjectFiles(root)
  await expect(files.write("k", [Uint8Array.of(1)], AbortSignal.abort())).rejects.toThrow("aborted")
  expect(fs.readdirSync(folder)).toEqual([running])
  expect(await files.list("", "", 10)).toEqual([])
})

it("pages in the order of the keys, not of the file names", async () => {
  const files = new ObjectFiles(root)
  const keys = ["a-b", "a.c/1", "a/1", "a0"]
  for (const key of keys) await files.write(key, [], new AbortController().signal)
  for (const [index, key] of keys.entries())
    expect(await files.list("", keys[index - 1] ?? "", 1)).toEqual([{ key, bytes: 0 }])
})

it.skipIf(process.platform === "win32")("opens only the shards that a listing needs", async () => {
  const store = await open(root)
  const keys = ["000000002/999-a", "000000003/000-a"]
  for (const key of keys) await run(store.put(key, []))
  for (const name of ["000000001", "000000003/001-a", "000000004"]) fs.symlinkSync(join(root, name), join(root, name))
  const files = new ObjectFiles(root)
  expect((await files.list("", "000000002/500", 2)).map(({ key }) => key)).toEqual(keys)
  await expect(files.list("", "000000002/500", 3)).rejects.toThrow("ELOOP")
})

it.skipIf(process.platform === "win32")("lists around the unreadable folders of other programs", async () => {
  const [store, key] = [await open(root), "0123456789abcdef/packs/1"]
  await run(store.put(key, []))
  for (const name of ["System Volume Information", "db", "0123456789abcdef/packs/@eaDir"])
    fs.symlinkSync(join(root, name), join(root, name))
  expect((await run(store.list(""))).objects).toEqual([{ key, bytes: 0 }])
})

it("removes empty shards, and creates one again if it disappears during a write", async () => {
  const store = await open(root)
  const keys = ["j/000000001/000-a", "j/000000002/000-a", "j/000000002/001-a"]
  for (const key of keys) await run(store.put(key, []))
  await run(store.remove(keys.slice(0, 2)))
  expect(fs.readdirSync(join(root, "j"))).toEqual(["000000002"])
  // A write checks its signal just before it renames the file.
  const throwIfAborted = () => fs.rmdirSync(join(root, "j/000000001"))
  await new ObjectFiles(root).write(keys[0]!, [], { throwIfAborted } as AbortSignal)
  expect(await run(store.get(keys[0]!))).toHaveLength(0)
})

it("sees its own changes and those of others in a large folder", async () => {
  const store = await open(root)
  await run(store.put("j/1000", []))
  for (let index = 1_001; index < 3_000; index++) fs.writeFileSync(join(root, `j/${index}`), "")
  const last = async () => (await run(store.list("j/", "j/2998"))).objects.map(({ key }) => key.slice(2)).join()
  expect(await last()).toBe("2999")
  await run(store.put("j/4", []))
  expect(await last()).toBe("2999,4")
  fs.writeFileSync(join(root, "j/5"), "")
  // The file system's clock may not have ticked.
  fs.utimesSync(join(root, "j"), 1, 1)
  await run(store.put("j/6", []))
  expect(await last()).toBe("2999,4,5,6")
  fs.renameSync(join(root, "j/5"), join(root, "j/7"))
  fs.utimesSync(join(root, "j"), 2, 2)
  expect(await last()).toBe("2999,4,6,7")
  expect(await run(store.list("j/"))).toMatchObject({ hasMore: true, objects: { length: 1_000, 0: { key: "j/1000" } } })
})

it("leaves at most two calls in a hung mount, even if their callers give up", async () => {
  const mount = Promise.withResolvers<void>()
  const started: Array<number> = []
  const calls = [0, 1, 2, 3].map((index) => {
    const caller = new AbortController()
    const call = inTurn(caller.signal, () => {
      started.push(index)
      return mount.promise
    })
    if (index < 3) caller.abort()
    return call
  })
  const whileHung = [...started]
  mount.resolve()
  await Promise.allSettled(calls)
  expect([whileHung.join(), started.join()]).toEqual(["0,1", "0,1,3"])
})
