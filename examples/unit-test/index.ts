import * as pulumi from "@pulumi/pulumi";
import { MkeWorkerPool } from "pulumi-mke";

const connection = { user: "root", privateKey: new pulumi.Config().requireSecret("privateKey") };

export const { nodes } = new MkeWorkerPool("worker", {
    cluster: { controllers: ["10.77.0.11"], connection },
    connection,
    hosts: { a: "10.77.0.21", b: "10.77.0.22" },
});
