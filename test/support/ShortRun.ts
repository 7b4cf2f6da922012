/** `.ci/run` sets this unless it has `--full`. CONTRIBUTING.md lists what a short run leaves out. */
export const isShortRun: boolean = process.env.SHORT_RUN === "1"
