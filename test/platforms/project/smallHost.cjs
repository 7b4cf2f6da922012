/* Runs a script with so little memory, and so much garbage, that the broker must collect it itself. */
let bytes = 0
process.constrainedMemory = () => 256 * 1024 * 1024
require("node:v8").getHeapStatistics = () => {
  if (bytes > 0) console.log("The heap has grown.")
  bytes += 2 ** 30
  return { used_heap_size: bytes, external_memory: 0 }
}
process.argv.splice(1, 1)
require(process.argv[1])
