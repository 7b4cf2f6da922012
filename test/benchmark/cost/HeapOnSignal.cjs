/** Is preloaded into a node. SIGUSR2 writes the bytes allocated so far to a file in the working directory. */
const { writeFileSync } = require("node:fs")
const { getHeapStatistics } = require("node:v8")

process.on("SIGUSR2", () => writeFileSync(`heap.${process.pid}`, `${getHeapStatistics().total_allocated_bytes}`))
