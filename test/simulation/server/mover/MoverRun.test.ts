/** More seeds than the scenarios have. `FROM` selects other ones. */
import { expect, it } from "vitest"
import { playScene } from "../scenes/Scene.ts"
import { moverRuns } from "./MoverRun.ts"

const FROM = Number(process.env.FROM ?? 3)
const RUNS = Array.from({ length: Number(process.env.SEEDS ?? 50) }, (_, i) => moverRuns(FROM + i)).flat()

it.for(RUNS.map((run) => [run.name, run] as const))("%s", { tags: ["full"] }, ([, run]) => {
  expect(playScene(run).cluster.complaints).toEqual([])
})
