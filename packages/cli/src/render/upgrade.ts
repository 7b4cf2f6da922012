/** The nodes' releases and the state of an upgrade, for `cluster status`. */
import type { ClusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { type NodeRelease, upgradeObstacles } from "@chronik-effect/core/metadata/Upgrade.ts"
import { nodeList } from "@chronik-effect/core/text/Plural.ts"

export const releaseText = (release: NodeRelease | undefined): string =>
  release === undefined ? "unknown" : `${release.version} (format ${release.format})`

const WAY_BACK =
  "To abandon the upgrade instead, restart one node at a time with the previous release, without --hold-upgrade."

export function renderUpgrade({ upgrade, nodes }: Pick<ClusterHealth, "upgrade" | "nodes">): ReadonlyArray<string> {
  if (upgrade === undefined || upgrade.state === "none") return []
  const { state, format, targetFormat, heldBy } = upgrade
  const marked = nodes.filter(({ release }) => (release?.directoryFormat ?? format) > format).map(({ node }) => node)
  const obstacles = upgradeObstacles(upgrade)
  const end =
    state === "held"
      ? `${obstacles.length > 0 ? "Then run" : "Run"} "chronik-effect cluster finish-upgrade" to end the upgrade.`
      : "The upgrade ends by itself once all nodes run the new release, unless one has --hold-upgrade."
  const wayBack = state === "held" && marked.length === 0 ? [WAY_BACK] : []
  return [
    `The upgrade from data format ${format} to ${targetFormat} is ` +
      (state === "held" ? `held by ${nodeList(heldBy)}. ` : "in progress. ") +
      (marked.length === 0
        ? `Nodes can return to a release of format ${format}.`
        : `The previous release can no longer open the data of ${nodeList(marked)}.`),
    ...[...obstacles, end, ...wayBack].map((line) => `  ${line}`)
  ]
}
