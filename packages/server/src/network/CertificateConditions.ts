/** The conditions of the certificates that a node's ports present. */
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { DateTime } from "effect"
import type { LiveStores } from "../config/LiveStores.ts"
import { type Expiry, expiriesOf } from "../io/tls/Pem.ts"

const NOTICE_MS = 14 * 86_400_000
/** Tools renew a short-lived certificate after two thirds of its lifetime, so it is overdue only after that. */
const NOTICE_SHARE_MAX = 1 / 5

const isExpiring = ({ startsAtMs, expiresAtMs }: Expiry, nowMs: number): boolean =>
  expiresAtMs - nowMs < Math.min(NOTICE_MS, NOTICE_SHARE_MAX * (expiresAtMs - startsAtMs))

/** Like a new connection, this lets each port check its files, which it does at most once per second. */
export const certificateConditions = ({ inUse }: LiveStores, nowMs: number): ReadonlyArray<NodeReason> => {
  const used = Array.from(inUse, ([port, current]) => ({ port, ...current() }))
  const portsOf = (alike: typeof used): ReadonlyArray<string> => alike.map(({ port }) => port)
  const rejected = [...Map.groupBy(used, ({ rejection }) => rejection)].flatMap(
    ([cause, alike]): ReadonlyArray<NodeReason> =>
      cause === undefined ? [] : [{ _tag: "certificate-rejected", ports: portsOf(alike), cause }]
  )
  const expiring = [...Map.groupBy(used, ({ cert = "" }) => cert)].flatMap(([chain, alike]) =>
    atOnce(expiriesOf(chain))
      .filter((expiry) => isExpiring(expiry, nowMs))
      .map(
        ({ subject, expiresAtMs }): NodeReason => ({
          _tag: "certificate-expiring",
          ports: portsOf(alike),
          subject,
          expiresAt: DateTime.formatIso(DateTime.makeUnsafe(expiresAtMs)),
          hasExpired: expiresAtMs < nowMs
        })
      )
  )
  return [...rejected, ...expiring]
}
