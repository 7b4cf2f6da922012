/** Mutations of the queue's mover, in the code between its state machine and the broker. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const refused = mutationsByScene("no job is lost")("each refused job moves once without transactions, with seed 1")

export const MOVER_MUTATIONS: ReadonlyArray<Mutation> = [
  refused(
    "the mover reports only the first outcome of a round",
    "queue/src/mover/Mover.ts",
    "machine.confirmCopy(outcomes,",
    "machine.confirmCopy(outcomes.slice(0, 1),"
  ),
  refused(
    "the mover keeps only the first refused job",
    "queue/src/mover/MoveMachine.ts",
    "const copies = failed.map(",
    "const copies = failed.slice(0, 1).map("
  ),
  refused(
    "the mover takes a refused job for stored",
    "queue/src/mover/RoundWriter.ts",
    "outcomeOf(copy, errors[at])",
    "outcomeOf(copy, copy === failed[0]?.copy ? errors[at] : undefined)"
  )
]
