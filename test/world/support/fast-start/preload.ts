/** The first module of test processes and of the provider processes that they start. */
import { cacheCompiledCode } from "./code-cache";
import { loadSdkLazily } from "./lazy-sdk";
import { shortenResolution } from "./resolution";

loadSdkLazily();
shortenResolution();
cacheCompiledCode();
