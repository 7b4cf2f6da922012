// The command line. From SIGUSR2 on it writes its longest turns into its data directory: before that an idle node stays idle.
process.env.LONGEST_TURN_FILE = `${process.argv[process.argv.indexOf("--data-dir") + 1]}/turns.txt`
process.once("SIGUSR2", () => import("../../benchmark/LongestTurn.ts"))
await import("../../../packages/cli/src/Main.ts")
