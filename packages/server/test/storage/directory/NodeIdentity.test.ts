import { NodeIdentity } from "@chronik-effect/server/storage/directory/NodeIdentity.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { Disk } from "../../../src/io/disk/Disk.ts"
import { make } from "../../../src/io/disk/DiskMemory.ts"

const startWith = (entries: ReadonlyArray<string>) => {
  const disk = make()
  for (const entry of entries) disk.makeDirectory(`/data/${entry}`)
  return Effect.service(NodeIdentity).pipe(
    Effect.provide(NodeIdentity.layer({ directory: "/data", nodeId: 1, lock: false })),
    Effect.provideService(Disk, disk)
  )
}

it.effect("a directory is formatted if it has only what file systems and tools put in an empty one", () =>
  Effect.gen(function* () {
    const harmless = ["lost+found", ".snapshot", ".zfs", ".DS_Store", ".gitkeep", ".keep"]
    expect((yield* startWith(harmless)).fresh).toBe(true)
    for (const other of ["topics", ".git"])
      expect((yield* Effect.flip(startWith([...harmless, other]))).message).toContain(`is not empty (${other})`)
  })
)
