/** Mutations that revive expired producers, or that expire live ones. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"

const inScene = mutationsByScene("ages")
const ofCopy = inScene("producers keep their ages on a replaced disk")
const WRITER = "server/src/replication/ReplicaWriter.ts"

export const AGE_MUTATIONS: ReadonlyArray<Mutation> = [
  defineMutation(
    "a follower never asks for a producer's age",
    "ages",
    "server/src/replication/ReplicatedPartitions.ts",
    "noteCopy(request)",
    "void 0"
  ),
  ofCopy("a copy resets a producer's age", WRITER, "baseOffset < this.#state.copiedBelow", "false"),
  ofCopy(
    "the leader reports every producer's age as expired",
    "server/src/replication/ProducerAges.ts",
    "producers.ageOf(producerId, nowMillis)",
    "-1"
  ),
  inScene("producers keep their ages if a copy is interrupted")(
    "a follower trusts the ages in its snapshot",
    "server/src/replication/ProducerAges.ts",
    "yield* inSlices(log.store.producers.doubtAges())",
    ""
  ),
  inScene("producers keep their ages across a crash")(
    "a crash resets a producer's age",
    "server/src/storage/cleaning/Retention.ts",
    "else store.storedProducers.saveAges(nowMillis)",
    ""
  ),
  inScene("producers keep their ages across a truncation")(
    "a truncation resets a producer's age",
    "server/src/storage/log/ProducerRecovery.ts",
    "?? EXPIRED_MILLIS",
    "?? nowMillis"
  )
]
