const fake = require("./nodeClock.cjs")

fake.install()
require("./scenarios.cjs")(require("node:test").test, fake)
