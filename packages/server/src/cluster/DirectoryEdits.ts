/**
 * The changes of the `directory` commands. Each is prepared without a write, so that it can be shown first. A path must
 * be one that this module finds by itself, so a typing mistake cannot reach the files that a node uses.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { holderOf } from "@chronik-effect/platform/files/DirectoryClaim.ts"
import { lockDirectory } from "@chronik-effect/platform/files/DirectoryLock.ts"
import { Clock, Data, Effect } from "effect"
import { attemptDisk, Disk } from "../io/disk/Disk.ts"
import * as DiskNode from "../io/disk/DiskNode.ts"
import { listSaved } from "../replication/SavedFiles.ts"
import { CONFLICTS_FOLDER } from "../replication/SavedRecords.ts"
import { CLOCK_FILE, writeClockFile } from "../storage/directory/ClockFile.ts"
import { TOPICS_DIRECTORY } from "../storage/directory/Entries.ts"
import { NODE_FILE } from "../storage/directory/NodeFile.ts"
import { freeSpaceForStartup } from "../storage/directory/Reserve.ts"
import { setAside } from "../storage/directory/Strays.ts"
import { FAILURE_MARKER, incarnationIn, isOwnFile, parentOf } from "../storage/segment/Names.ts"
import { loadClusterFile, writeClusterFile } from "./ClusterFile.ts"

class EditRejected extends Data.TaggedError("EditRejected")<{ readonly message: string }> {}

type Step<A> = Effect.Effect<A, { readonly message: string }, Disk>

export interface Edit {
  readonly effect: string
  readonly warning?: string
  /** Whether the change needs no lock, and so works while the node runs. */
  readonly isLive?: boolean
  readonly perform: Step<void>
}

export interface Leftover {
  readonly path: string
  readonly kind: "damaged" | "salvaged" | "stray" | "conflict" | "replaced-replica" | "failed-replica"
}

interface Place {
  readonly disk: Disk["Service"]
  readonly directory: string
}

const reject = (message: string): Step<never> => Effect.fail(new EditRejected({ message }))

const entriesOf = (disk: Disk["Service"], folder: string): ReadonlyArray<string> =>
  disk.list(folder).map((name) => disk.join(folder, name))

const replicasOf = ({ disk, directory }: Place): ReadonlyArray<string> =>
  entriesOf(disk, disk.join(directory, TOPICS_DIRECTORY)).filter((path) => incarnationIn(path) !== undefined)

const leftoversOf = (place: Place): ReadonlyArray<Leftover> => {
  const { disk, directory } = place
  const replicas = replicasOf(place)
  const folders = ["", "wal", "metadata", TOPICS_DIRECTORY].map((name) => disk.join(directory, name))
  const found: Array<Leftover> = []
  for (const path of [...folders, ...replicas].flatMap((folder) => entriesOf(disk, folder))) {
    const kind = (["damaged", "salvaged", "stray"] as const).find((suffix) => path.endsWith(`.${suffix}`))
    if (kind !== undefined || /[/\\]refill\.[\w-]+\.json$/.test(path)) found.push({ path, kind: kind ?? "damaged" })
  }
  for (const { path } of listSaved(disk, disk.join(directory, CONFLICTS_FOLDER))) found.push({ path, kind: "conflict" })
  const byPartition = Map.groupBy(
    replicas.map((path) => incarnationIn(path)!),
    ({ key }) => key
  )
  for (const path of replicas.filter((one) => disk.exists(disk.join(one, FAILURE_MARKER)))) {
    const { key, incarnation } = incarnationIn(path)!
    const isReplaced = byPartition.get(key)!.some((other) => other.incarnation > incarnation)
    found.push({ path, kind: isReplaced ? "replaced-replica" : "failed-replica" })
  }
  return found
}

/** A path is relative to the data directory, or as a shell would read it. */
const isNamed = ({ disk, directory }: Place, given: string, path: string): boolean =>
  [given, disk.join(directory, given)].some((one) => disk.absolute(one) === path)

const findLeftover = (place: Place, given: string): Step<Leftover | undefined> =>
  attemptDisk(() => leftoversOf(place).find(({ path }) => isNamed(place, given, path)))

const remove = ({ disk, directory }: Place, paths: ReadonlyArray<string>): Step<void> =>
  attemptDisk(() => {
    assert(
      paths.every((path) => parentOf(path).startsWith(directory)),
      "an edit stays inside the data directory"
    )
    for (const path of paths) disk.remove(path)
    for (const folder of new Set(paths.map(parentOf))) disk.syncDirectory(folder)
  })

const failIfRunning = (directory: string): Step<void> =>
  Effect.flatMap(holderOf(directory), (pid) =>
    pid === undefined ? Effect.void : reject(`Process ${pid} is using ${directory}. Stop the node first.`)
  )

const LIST = '"chronik-effect directory list" shows'

type Prepare = (place: Place, given: string) => Step<Edit>

const deleteLeftover: Prepare = Effect.fnUntraced(function* (place, given) {
  const { disk } = place
  const found = yield* findLeftover(place, given)
  if (found === undefined) return yield* reject(`The node has not set ${given} aside. ${LIST} what can be deleted.`)
  const { path, kind } = found
  const advice =
    kind === "conflict" ? '"cluster conflict" prints them.' : 'Check "cluster status", or "salvage" them first.'
  const warning = `${path} may hold the last copy of some records. ${advice}`
  if (!kind.endsWith("replica"))
    return { effect: `Delete ${path}.`, warning, isLive: true, perform: remove(place, [path]) }
  // The marker stays, so that the emptied replica still counts as failed. So do strays and the operator's files.
  const files = yield* attemptDisk(() =>
    disk
      .list(path)
      .filter(isOwnFile)
      .map((name) => disk.join(path, name))
  )
  assert(!files.includes(disk.join(path, FAILURE_MARKER)), "an emptied replica keeps its failure marker")
  return {
    effect: `Delete the segments in ${path}.`,
    warning,
    isLive: kind === "replaced-replica",
    perform: remove(place, files)
  }
})

const acceptLoss: Prepare = Effect.fnUntraced(function* (place, given) {
  const found = yield* findLeftover(place, given)
  if (found?.kind !== "failed-replica")
    return yield* reject(`${given} is not the folder of a failed replica. ${LIST} them.`)
  return {
    effect: `Let the replica in ${found.path} take part in its partition again.`,
    warning: "If this replica becomes the leader, the partition loses the acknowledged records that it lacks.",
    perform: remove(place, [place.disk.join(found.path, FAILURE_MARKER)])
  }
})

const setFileAside: Prepare = Effect.fnUntraced(function* (place, given) {
  const { disk } = place
  const files = yield* attemptDisk(() => replicasOf(place).flatMap((folder) => entriesOf(disk, folder)))
  const path = files.find((one) => isNamed(place, given, one)) ?? ""
  const name = path.slice(parentOf(path).length + 1)
  if (!isOwnFile(name))
    return yield* reject(`${given} is not a file of a partition. For other damage, see "salvage --help".`)
  return {
    effect: `Add the suffix .stray to ${path}.`,
    warning: "The node no longer reads this file, and reports the replica as damaged if it had records.",
    perform: attemptDisk(() => setAside({ disk, warn: () => {} }, parentOf(path), name))
  }
})

const readmit: Prepare = Effect.fnUntraced(function* ({ directory }) {
  const file = yield* loadClusterFile(directory)
  if (file?.refused !== true) return yield* reject(`${directory} is not marked as an outdated copy.`)
  const { refused: _, ...rest } = file
  return {
    effect: `Let a node start on ${directory} again.`,
    warning: "If this directory is a copy or a restored snapshot, the cluster can lose acknowledged records.",
    perform: writeClusterFile(directory, rest)
  }
})

const unlock: Prepare = Effect.fnUntraced(function* (place) {
  const { disk, directory } = place
  yield* failIfRunning(directory)
  return {
    effect: `Remove the lock of ${directory}.`,
    warning: "A node on another host may still use this directory. Check that it has exited.",
    isLive: true,
    perform: remove(place, [disk.join(directory, "lock")])
  }
})

const rotateKey: Prepare = Effect.fnUntraced(function* (place) {
  const path = place.disk.join(place.directory, "admin.key")
  if (!(yield* attemptDisk(() => place.disk.exists(path))))
    return yield* reject(
      `${place.directory} has no generated admin key. If you use --admin-key-file, replace that file.`
    )
  return { effect: `Discard the key in ${path}. The next start generates a new one.`, perform: remove(place, [path]) }
})

const acceptClock: Prepare = Effect.fnUntraced(function* ({ disk, directory }) {
  if (!(yield* attemptDisk(() => disk.exists(disk.join(directory, CLOCK_FILE)))))
    return yield* reject(`${directory} has no record of a clock jump.`)
  const savedMs = yield* Clock.currentTimeMillis
  return {
    effect: "Accept the clock of this host as right.",
    warning: "The next start deletes all records and committed offsets that have expired by that clock.",
    perform: attemptDisk(() => writeClockFile(disk, directory, { savedMs, jumps: [] }))
  }
})

const EDITS = {
  "accept-clock": acceptClock,
  delete: deleteLeftover,
  "accept-loss": acceptLoss,
  "set-aside": setFileAside,
  readmit,
  unlock,
  "rotate-key": rotateKey
}

type EditName = keyof typeof EDITS

const inDirectory = <A>(
  given: string,
  use: (place: Place) => Step<A>
): Effect.Effect<A, { readonly message: string }> =>
  Effect.gen(function* () {
    const disk = yield* Disk
    const directory = disk.absolute(given)
    if (yield* attemptDisk(() => disk.exists(disk.join(directory, NODE_FILE)))) return yield* use({ disk, directory })
    return yield* reject(`${directory} is not a data directory: it has no ${NODE_FILE}.`)
  }).pipe(Effect.provide(DiskNode.layer))

export const listLeftovers = (
  directory: string
): Effect.Effect<ReadonlyArray<Leftover>, { readonly message: string }> =>
  inDirectory(directory, (place) => attemptDisk(() => leftoversOf(place)))

/** Makes a change if `approve` returns true, and returns whether it did. */
export const editDirectory = (
  { directory, name, path }: { readonly directory: string; readonly name: EditName; readonly path: string },
  approve: (edit: Edit) => Step<boolean>
): Effect.Effect<boolean, { readonly message: string }> =>
  inDirectory(
    directory,
    Effect.fnUntraced(function* (place) {
      const shown = yield* EDITS[name](place, path)
      if (!(yield* approve(shown))) return false
      if (!shown.isLive) {
        yield* failIfRunning(directory)
        // Locking writes a file, and the disk may be full.
        yield* attemptDisk(() => freeSpaceForStartup(place.disk, place.disk.join(directory, "wal")))
        yield* lockDirectory(directory)
      }
      // The node may have run since the change was shown.
      const present = yield* EDITS[name](place, path)
      if (present.isLive !== shown.isLive)
        return yield* reject(`The state of ${path} has changed meanwhile. Nothing was changed. Run the command again.`)
      yield* present.perform
      return true
    }, Effect.scoped)
  )
