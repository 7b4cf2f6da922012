/**
 * The logs with which partitions start in an aged run. They have thousands of epochs, most of them empty, and billions
 * of compacted offsets. No replica knows yet that any of it is committed, and their promises cause an election (rule 12).
 */
import type { Prng } from "../../../packages/core/src/base/Prng.ts"
import type { ReplicaWrite } from "../../../packages/core/src/replication/Output.ts"
import type { SimBatch } from "../World.ts"

export type Past = Extract<ReplicaWrite<SimBatch>, { readonly _tag: "Bulk" }>

const EPOCHS = 2_000
const EPOCHS_PER_BATCH = 40
const OFFSETS_PER_BATCH = 3e9

const offsetOf = (epoch: number): number => Math.ceil((epoch - 1) / EPOCHS_PER_BATCH) * OFFSETS_PER_BATCH

const markers = Array.from({ length: EPOCHS }, (_, i) => ({ epoch: i + 1, offset: offsetOf(i + 1), unclean: false }))

const batches = markers
  .filter(({ epoch, offset }) => offsetOf(epoch + 1) > offset)
  .map(({ epoch, offset }) => {
    const producer = { producerId: -1, producerEpoch: -1, baseSequence: -1 }
    const data: SimBatch = { ids: [`past.${epoch}`], hash: epoch, ...producer, bytes: 10, gap: OFFSETS_PER_BATCH - 1 }
    return { epoch, baseOffset: offset, endOffset: offset + OFFSETS_PER_BATCH, data }
  })

const pastUpTo = (epoch: number): Past => ({
  _tag: "Bulk",
  markers: markers.slice(0, epoch),
  batches: batches.filter((batch) => batch.epoch < epoch),
  end: { epoch, offset: offsetOf(epoch) }
})

export const PAST: Past = pastUpTo(EPOCHS)

/** Draws the log of one replica. A replica that may lag can have missed any number of elections. */
export const drawPast = (random: Prng, mayLag: boolean): Past => (mayLag ? pastUpTo(random.between(1, EPOCHS)) : PAST)
