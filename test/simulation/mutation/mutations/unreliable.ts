/** Mutations of the rules for coordinators that stall, and for nodes that stay slow or unreliable. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const mutation = mutationsOf("slow nodes")
const SHARD = "server/src/coordinator/CoordinatorShard.ts"
const BALANCER = "core/src/controller/LeaderBalancer.ts"
const PAUSE = "members outlive a long pause of their coordinator"

export const UNRELIABLE_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation("a coordinator counts its own stall", SHARD, "machine.postpone?.(stalledMs)", "void 0", PAUSE),
  mutation(
    "a flapping node leads again at once",
    BALANCER,
    "this.#port.isFlapping(tracked.image.replicas[0]!)",
    "false",
    "a flapping node gets its partitions back only once it stays up"
  ),
  mutation(
    "a failed transfer is repeated at every check",
    BALANCER,
    "checks % CHECKS_MAX === 0",
    "true",
    "failed transfers to a preferred replica become rarer"
  ),
  mutation(
    "a slow follower never counts as caught up",
    "core/src/replication/FollowerProgress.ts",
    "this.slowRounds >= SLOW_ROUNDS_MAX",
    "false",
    "a follower with a slow disk gets in sync under load"
  )
]
