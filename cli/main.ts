#!/usr/bin/env node
import "../sdk/node-version";
import { run } from "./program";

void run(process.argv.slice(2), process).then((code) => (process.exitCode = code));
