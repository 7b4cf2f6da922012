/** The note of a plan that is being made. If that takes long, it names the partitions that it may be waiting for. */
import { useEffect, useState } from "preact/hooks"
import { useCallIf } from "../api/Hooks.ts"
import { plural } from "../model/Format.ts"

const SLOW_MS = 1_500
const NAMED_MAX = 5

export function SlowCheck() {
  const [isSlow, setSlow] = useState(false)
  useEffect(() => {
    const timer = window.setTimeout(() => setSlow(true), SLOW_MS)
    return () => window.clearTimeout(timer)
  }, [])
  const leaderless = useCallIf(isSlow, "Cluster", undefined).value?.trouble.filter(({ leader }) => leader === -1) ?? []
  const names = leaderless.slice(0, NAMED_MAX).map(({ topic, partition }) => `${topic}-${partition}`)
  return (
    <>
      <p class="note">Checking the effects…</p>
      {leaderless.length > 0 && (
        <p class="warn">
          {plural(leaderless.length, "partition has", "partitions have")} no leader: {names.join(", ")}
          {leaderless.length > NAMED_MAX && ", …"}. A change that involves such a partition cannot be checked, and fails
          unless a leader returns soon. Choose other partitions, or repair the cluster first.
        </p>
      )}
    </>
  )
}
