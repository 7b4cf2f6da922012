/**
 * Runs the scenarios: the few steps that reproduce a bug which the simulator found in the server, or which no seed
 * would hit.
 */
import { expect, it } from "vitest"
import { Trace } from "../kernel/Trace.ts"
import { SCENES } from "./scenes/all.ts"
import { playScene } from "./scenes/Scene.ts"

const LINES = 60

// With "$name", Vitest would shorten the names, and `-t` could not select them.
it.for(SCENES.map((scene) => [scene.name, scene] as const))("%s", ([, scene]) => {
  const trace = new Trace(LINES)
  let problem = ""
  try {
    playScene(scene, trace)
  } catch (error) {
    problem = `${(error as Error).stack}\n${trace.render()}`
  }
  expect(problem).toBe("")
})
