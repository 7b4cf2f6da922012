/** Runs the checks of many topics with merged requests, and reports as if they had run in order. */

import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import * as Effect from "effect/Effect"
import type { Warn } from "../errors/Findings.ts"
import { Obstacles } from "../errors/Obstacles.ts"
import type { TransferError } from "../errors/TransferError.ts"
import type { Progress } from "./Progress.ts"
import type { Review } from "./RestorePlan.ts"

type Failure = ClientError | TransferError

export function reviewEach<A, B>(
  items: ReadonlyArray<A>,
  review: Review,
  check: (item: A, review: Review) => Effect.Effect<B, Failure>
): Effect.Effect<ReadonlyArray<B>, Failure> {
  return Effect.suspend(() => {
    const { progress } = review
    const notes = items.map((item) => ({
      item,
      warnings: [] as Parameters<Warn>[],
      obstacles: new Obstacles<Failure>()
    }))
    const checks = forEachMerged(notes, ({ item, warnings, obstacles }) => {
      const own: Progress = {
        isResumable: progress.isResumable,
        start: (phase, total) => progress.start(phase, total),
        advance: (units) => progress.advance(units),
        warn: (...warning) => void warnings.push(warning)
      }
      return check(item, { ...review, progress: own, obstacles })
    })
    const report = Effect.sync(() => {
      for (const { warnings, obstacles } of notes) {
        for (const warning of warnings) progress.warn(...warning)
        for (const obstacle of obstacles.all) review.obstacles.add(obstacle)
      }
    })
    return Effect.ensuring(checks, report)
  })
}
