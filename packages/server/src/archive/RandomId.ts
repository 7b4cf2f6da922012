/** The random parts of the archive's names. */
import { Effect, Random } from "effect"

/** 64 random bits in hexadecimal. */
export const randomId: Effect.Effect<string> = Effect.map(
  Effect.replicateEffect(Random.nextIntBetween(0, 2 ** 32 - 1), 2),
  (halves) => halves.map((half) => half.toString(16).padStart(8, "0")).join("")
)
