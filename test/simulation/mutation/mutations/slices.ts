/** Mutations of the rules for state that changes between two slices of long work. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"

const COORDINATOR = "server/src/coordinator/GroupCoordinator.ts"
const ofSweep = mutationsByScene("slices")("a deleted topic's offsets go at one moment for each group")
const ofScan = mutationsByScene("slices")("a listing in slices shows no uncommitted group")
const ofCheckpoint = (name: string, find: string, replace: string): Mutation =>
  defineMutation(name, "slices", "core/src/log/Manifest.ts", find, replace, { inStorage: true, seedsMax: 3_000 })

export const SLICE_MUTATIONS: ReadonlyArray<Mutation> = [
  ofSweep("a commit overtakes a sweep", COORDINATOR, '"groupId" in command ? command.groupId : undefined', "undefined"),
  ofSweep("a read overtakes a sweep", COORDINATOR, "readError,\n        groupId", "readError"),
  ofSweep("a sweep visits a group twice", "core/src/coordinator/Sweeps.ts", "this.#visited.set(key, this.#count)", ""),
  ofScan(
    "a scan continues during a write",
    "server/src/coordinator/CoordinatorShard.ts",
    "return this.#persist(this.#writer!, reads)",
    "for (const scan of this.#scans) Array.from(scan)\n    return this.#persist(this.#writer!, reads)"
  ),
  ofCheckpoint("a checkpoint includes later changes", "this.#copies.set(logId, copyOf(log))", "void 0"),
  ofCheckpoint("a checkpoint includes later batches", "index: log.index.copy()", "index: log.index")
]
