import { monotonicMsOf, PeerClocks, watchClockJumps } from "@chronik-effect/server/actor/WallClock.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { withAmbient } from "../Ambient.ts"

const DAY_MS = 86_400_000

it.each([
  [[], 0],
  [[-0.9, -0.9], 0],
  [[3, 3], 0],
  [[-300, 0], 0],
  [[-300, -2], 2]
])("with peers whose clocks are off by %j days, %i days do not count", (peerDays, days) => {
  const clock = Effect.runSync(Effect.clockWith(Effect.succeed))
  const offsetMs = clock.currentTimeMillisUnsafe() - monotonicMsOf(clock)
  const peers = new Map(peerDays.map((off, node) => [node, offsetMs + off * DAY_MS]))
  const jumps = Effect.runSync(Effect.provideService(watchClockJumps("always"), PeerClocks, peers).pipe(withAmbient))()
  expect([jumps.jumpedMs, jumps.excludedMs(1)]).toEqual([days * DAY_MS, days * DAY_MS])
})
