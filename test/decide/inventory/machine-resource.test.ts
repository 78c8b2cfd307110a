import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { ownsAddress } from "../../../provider/decide/inventory/machine-resource";
import { parseStackExport } from "../../../provider/model/program/stack-state";

const IP = "10.0.1.11";
const NAME = "ip-10-0-1-11.ec2.internal";

function owns(type: string, outputs: object): boolean {
    const urn = `urn:pulumi:prod::site::acme:dns:Member$${type}::dns-target`;
    const state = parseStackExport(JSON.stringify({ deployment: { resources: [{ urn, outputs }] } }));
    assert.ok("resources" in state);
    return state.resources.some((resource) => ownsAddress(resource, [IP, NAME]));
}

describe("the resource of a node's machine", () => {
    for (const [type, outputs] of [
        ["aws:ec2/instance:Instance", { privateIp: IP }],
        ["aws:ec2/instance:Instance", { privateDns: NAME }],
        ["gcp:compute/instance:Instance", { networkInterfaces: [{ networkIp: IP }] }],
        ["openstack:compute/instance:Instance", { networks: [{ fixedIpV4: IP }] }],
        ["vsphere:index/virtualMachine:VirtualMachine", { guestIpAddresses: [IP] }],
        ["proxmoxve:VM/virtualMachine:VirtualMachine", { ipConfigs: [{ ipv4: { address: `${IP}/24` } }] }],
    ] as const)
        it(`is a ${type} with ${JSON.stringify(outputs)}`, () => assert.ok(owns(type, outputs)));

    for (const [type, outputs] of [
        ["aws:ec2/instance:Instance", { privateIp: "10.0.1.12", tags: { ip: IP } }],
        ["aws:ec2/eipAssociation:EipAssociation", { privateIpAddress: IP }],
        ["aws:lb/targetGroupAttachment:TargetGroupAttachment", { targetId: IP }],
        ["openstack:loadbalancer/member:Member", { address: IP }],
        ["dns:index/aRecordSet:ARecordSet", { addresses: [IP] }],
        ["command:remote:Command", { connection: { host: IP }, stdout: IP }],
        ["pulumi-nodejs:dynamic:Resource", { host: IP, records: [IP], targetIp: IP }],
    ] as const)
        it(`is not a ${type} with ${JSON.stringify(outputs)}`, () => assert.ok(!owns(type, outputs)));
});
