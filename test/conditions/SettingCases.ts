/** The cases of `core/conditions/SettingConditions.ts`. */
import type { SettingReason } from "@chronik-effect/core/conditions/SettingConditions.ts"
import type { Cases } from "./Cases.ts"

const THROTTLE = "leader.replication.throttled.rate"

export const SETTING_CASES: Partial<Cases<SettingReason>> = {
  "low-disk-space": async (site) => {
    const space = { totalBytes: 100 * 2 ** 30, usableBytes: 9 * 2 ** 30 }
    await site.start({ disk: (real) => ({ ...real, space: () => space }) })
    return {
      reason: { node: 1, freeBytes: space.usableBytes },
      remedy: () => Object.assign(space, { totalBytes: 110 * 2 ** 30, usableBytes: 19 * 2 ** 30 })
    }
  },
  "reassignment-throttle": async (site) => {
    await site.startCluster()
    await site.run("config", "alter", "broker", "--set", `${THROTTLE}=3MB`)
    return {
      reason: { config: THROTTLE, bytesPerSecond: 3 * 2 ** 20 },
      remedy: () => site.run("config", "alter", "broker", "--unset", THROTTLE)
    }
  }
}
