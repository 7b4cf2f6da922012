/** The option `losesMajority`: a replica falls behind the tier, and is then the only one left for an unclean election. */
import { uniform } from "../../kernel/Draw.ts"
import type { Faults } from "../../kernel/Faults.ts"
import { TIERED } from "./TierClients.ts"
import type { TierWatch } from "./TierWatch.ts"

export const loseMajority = (watch: TierWatch, faults: Faults): void => {
  const { kernel } = watch.cluster
  const { losesMajority, safetyMs, nodeSessionMs } = kernel.options
  if (!losesMajority) return
  const random = kernel.stream("fault majority")
  faults.later(uniform(random, 0, safetyMs / 3), () => {
    const [behind, ...others] = random.shuffle([...(watch.image?.topic(TIERED)?.partitions[0]?.replicas ?? [])])
    const lagMs = uniform(random, 0, safetyMs / 3)
    if (behind === undefined || !faults.crash(behind, lagMs)) return
    faults.later(lagMs, () => {
      for (const node of others) faults.crash(node, nodeSessionMs + uniform(random, 500, 2_000), "majority")
    })
  })
}
