/** Speeds up start-up. Test processes and their provider processes load this module first. */
import { cacheCompiledCode } from "./code-cache";
import { loadSdkLazily } from "./lazy-sdk";
import { shortenResolution } from "./resolution";

loadSdkLazily();
shortenResolution();
cacheCompiledCode();
