/* Runs a script with so little memory, and so much garbage, that the broker must collect it itself. */
let bytes = 0
process.constrainedMemory = () => 256 * 1024 * 1024
const v8 = require("node:v8")
const real = v8.getHeapStatistics()
v8.getHeapStatistics = () => ({
  ...real,
  get used_heap_size() {
    if (bytes > 0) console.log("The heap has grown.")
    bytes += 2 ** 30
    return bytes
  }
})
process.argv.splice(1, 1)
require(process.argv[1])
