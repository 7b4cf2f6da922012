// Runs the CLI, and after SIGUSR2 writes its longest event-loop ticks to its data directory. Until then, an idle node
// stays idle.
process.env.LONGEST_TURN_FILE = `${process.argv[process.argv.indexOf("--data-dir") + 1]}/turns.txt`
process.once("SIGUSR2", () => import("../../benchmark/LongestTick.ts"))
await import("../../../packages/cli/src/Main.ts")
