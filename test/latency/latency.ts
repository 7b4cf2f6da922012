/**
 * Provokes each problem of `Problems.ts` on a fresh cluster of three nodes, and runs the two commands that the manual
 * gives for its symptom. They must name the true cause of all problems but one, and never a false one.
 *
 *   node test/latency/latency.ts [PROBLEM...]
 */
import { setTimeout as pause } from "node:timers/promises"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { addProgramsToPath } from "../ci/Programs.ts"
import { leaderOf } from "../durability/cluster/Cluster.ts"
import { FAULTY_NODE } from "../durability/cluster/DiskFaults.ts"
import { exitOnSignals } from "../support/Children.ts"
import { expectSuccess } from "../support/CommandProcess.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { eventually } from "../support/Until.ts"
import { type Cause, causesOf } from "./Causes.ts"
import { fillForReplay, PROBLEMS, type Problem, type Scene } from "./Problems.ts"
import { CONSUMER, GROUP, type Order, PRODUCER, Shop, TOPIC } from "./Shop.ts"

const HEALTHY_MS_MAX = 60_000
const CALM_MS = 3_000
const PROBLEM_MS = 20_000
const MISSES_MAX = 1

const commandsFor = ({ symptom }: Problem, { offset }: Order): ReadonlyArray<ReadonlyArray<string>> =>
  symptom === "slow writes"
    ? [
        ["trace", "3", "--client", PRODUCER, "--since", `${PROBLEM_MS}ms`],
        ["top", "--count", "1"]
      ]
    : [
        ["trace", "--record", `${TOPIC}:0:${offset}`],
        ["group", "describe", GROUP]
      ]

async function setUp(nodes: Nodes, shop: Shop, signal: AbortSignal): Promise<Scene> {
  const admin = connectAdmin({ address: nodes.adminAddresses[0]! })
  await shop.createTopics([TOPIC, "bulk"])
  const leader = await leaderOf(nodes, TOPIC, 0, HEALTHY_MS_MAX)
  const cashier = await shop.member(CONSUMER)
  return { nodes, admin, shop, cashier, leader, follower: (leader + 1) % 3, signal }
}

async function investigate(name: string, problem: Problem): Promise<{ output: string; named: ReadonlyArray<Cause> }> {
  await using stack = new AsyncDisposableStack()
  const nodes = stack.adopt(await Nodes.make({ links: name === "slow-link", entry: FAULTY_NODE }), (one) =>
    one.dispose()
  )
  await nodes.start()
  const shop = stack.use(new Shop(nodes.bootstraps))
  const end = new AbortController()
  const scene = await setUp(nodes, shop, end.signal)
  if (name === "replay") await fillForReplay(scene)
  await shop.open()
  await eventually("the first order", () => shop.slowest !== undefined)
  await pause(CALM_MS)
  shop.forget()
  const provoking = problem.provoke(scene)
  stack.defer(async () => {
    end.abort()
    await provoking
  })
  await pause(PROBLEM_MS)
  const slowest = shop.slowest!
  let output = `The slowest order was ${slowest.lateMs} ms late.\n`
  for (const command of commandsFor(problem, slowest)) {
    const { stdout, stderr } = await expectSuccess([...command, "-b", nodes.bootstrap])
    output += `$ chronik-effect ${command.join(" ")}\n${stdout}${stderr}`
  }
  const causes = Object.entries(causesOf({ leader: scene.leader + 1, follower: scene.follower + 1 }))
  return { output, named: causes.flatMap(([cause, text]) => (text.test(output) ? (cause as Cause) : [])) }
}

addProgramsToPath()
exitOnSignals()
const chosen = process.argv.slice(2)
const verdicts: Array<string> = []
for (const name of chosen.length > 0 ? chosen : Object.keys(PROBLEMS)) {
  const problem = PROBLEMS[name]
  if (problem === undefined) throw new Error(`There is no problem "${name}". Use: ${Object.keys(PROBLEMS).join(" ")}`)
  const { output, named } = await investigate(name, problem)
  const wrong = named.filter((cause) => cause !== problem.answer && !problem.alsoTrue?.includes(cause))
  const verdict = wrong.length > 0 ? "FALSE" : named.includes(problem.answer) ? "right" : "MISSED"
  verdicts.push(verdict)
  console.log(`${verdict}  ${name}: ${problem.answer}. Named: ${named.join(", ") || "nothing"}`)
  console.log(output.replaceAll(/^/gm, "       "))
}
process.exit(verdicts.includes("FALSE") || verdicts.filter((one) => one === "MISSED").length > MISSES_MAX ? 1 : 0)
