/** The public form of a snapshot. */
import { type Check, checkArgument, satisfying, text } from "@chronik-effect/core/base/Arguments.ts"
import { localPathArgument } from "@chronik-effect/platform/input/LocalPath.ts"
import { readSnapshot, type SnapshotData, saveSnapshot } from "../harness/Snapshot.ts"
import { withCallerStack } from "./Calls.ts"

export interface SavedState {
  /** The absolute path of the data directory. */
  readonly directory: string
  /** The shell command that starts a broker and its web console on the directory. */
  readonly command: string
}

/** A broker's data at one instant. It outlives the broker, and any number of brokers can start from it. */
export interface Snapshot {
  /**
   * Writes an ordinary data directory, which `serve --data-dir` and the `from` option accept. `directory` must be empty
   * or must not exist.
   */
  readonly save: (directory: string) => Promise<SavedState>
}

/** A registered symbol, because a test runner may load this module more than once. */
const DATA = Symbol.for("chronik-effect/testing/Snapshot")

export function snapshotOf(data: SnapshotData): Snapshot {
  const save = withCallerStack((directory: string) => {
    checkArgument("save()", "directory", directory, text)
    return saveSnapshot(data, localPathArgument(directory, "save(): directory"))
  })
  return Object.defineProperty({ save }, DATA, { value: data })
}

export const snapshotOrDirectory: Check = satisfying(
  "the result of snapshot() in this thread, or the path of a directory that save() has written",
  (value) => (typeof value === "string" ? value !== "" : typeof value === "object" && value !== null && DATA in value)
)

export const dataOf = async (from: Snapshot | string): Promise<SnapshotData> =>
  typeof from === "string" ? readSnapshot(localPathArgument(from, "from")) : Reflect.get(from, DATA)
