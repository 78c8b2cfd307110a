/** Speeds up start-up. Test processes and their provider processes load this module first. */
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { root } from "../root";
import { loadSdkLazily } from "./lazy-sdk";
import { shortenResolution } from "./resolution";

loadSdkLazily();
shortenResolution();
enableCompileCache(join(root, "dist", ".code-cache"));
