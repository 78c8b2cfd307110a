"use strict";

// Succeeds in the checkout that .ci/run has built. Building it again would cost time, and rewrite files that other jobs are loading.
process.exitCode = process.env.BUILT_CHECKOUT === process.cwd() ? 0 : 1;
