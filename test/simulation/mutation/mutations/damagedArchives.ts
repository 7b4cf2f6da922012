/** Mutations in the handling of an archive's lost and damaged objects. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const inScene = mutationsByScene("damaged archives")
const documents = inScene("a restore needs no single document of an untiered archive")
const marker = inScene("a lost abort marker is skipped only on request, and hides no later transaction")

export const DAMAGED_ARCHIVE_MUTATIONS: ReadonlyArray<Mutation> = [
  documents(
    "an untiered journal has no spares",
    "server/src/archive/journal/JournalWriter.ts",
    "return yield* this.#startSpares()",
    "return"
  ),
  documents(
    "a listing of entries ignores their spares",
    "transfer/src/archive/Journal.ts",
    ", keyOf(spareOf(timeline), folder)]",
    "]"
  ),
  documents(
    "a timeline is found only by its document",
    "transfer/src/archive/Journal.ts",
    "yield* listFolders(store)",
    "new Set()"
  ),
  marker("a restore skips damage without its flag", "transfer/src/import/Losses.ts", "if (!this.skips)", "if (false)"),
  marker("a denied read counts as damage", "transfer/src/archive/Documents.ts", 'error.reason === "missing"', "true"),
  marker(
    "a tier skips damage without its config",
    "server/src/archive/tier/DamagedChunks.ts",
    "!includes(damage.lost, offset)",
    "true"
  ),
  marker(
    "a lost abort marker is not built again",
    "core/src/archive/Salvage.ts",
    "end + 1, abort.producerId)",
    "end + 1)"
  )
]
