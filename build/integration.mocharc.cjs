module.exports = require("./test-sets.cjs").runOf("integration");
