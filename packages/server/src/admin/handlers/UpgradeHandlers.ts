/** The admin handler that ends a held upgrade. */
import { InvalidInput, Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import { upgradeObstacles } from "@chronik-effect/core/metadata/Upgrade.ts"
import { Effect } from "effect"
import type { Upgrade } from "../../cluster/Upgrade.ts"

interface Finished {
  readonly format: number
  readonly changed: boolean
}

export const upgradeHandlers = ({ finish }: Upgrade["Service"]) => ({
  FinishUpgrade: Effect.fnUntraced(function* (): Effect.fn.Return<Finished, InvalidInput | Unavailable> {
    const { status, hasEnded } = yield* Effect.mapError(
      finish,
      ({ message }) => new Unavailable({ message: `The end of the upgrade is not confirmed. ${message}` })
    )
    if (hasEnded || status.state === "none") return { format: status.targetFormat, changed: hasEnded }
    const message = ["Cannot end the upgrade yet, so nothing was changed.", ...upgradeObstacles(status)].join(" ")
    return yield* new InvalidInput({ message })
  })
})
