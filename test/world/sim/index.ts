/** The entry point of the simulation: a k0s cluster that runs inside the test process. See README.md. */
export { type K0sConfig, K0S_VERSION } from "./cluster-setup";
export { Simulation, type SimConnection, type SimulationOptions, startSimulation } from "./simulation";
export type { App } from "./apps/app";
export {
    ARGO_WORKFLOW,
    CLOUDNATIVE_PG,
    SPARK_APPLICATION,
    TEKTON_TASK,
    VIRTUAL_MACHINE,
} from "./apps/custom-resources";
export { type AppOptions, HOSTNAME, ZONE } from "./apps/manifests";
export { launchUnmanaged, terminateUnmanaged } from "./apps/unmanaged";
export { type HostOptions, SimHost } from "./model/host";
export { fakeK0sBinary } from "./model/k0s-binary";
export type { SimEvent } from "./model/events";
export { RESOURCES } from "./model/store";
export { TIMING } from "./timing";
