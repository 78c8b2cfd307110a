// Serves Terraform's AWS provider as the Pulumi plugin "aws", under the tokens that @pulumi/aws uses.
// tools.sh builds this file inside the bridge's module, because the package that runs a provider binary is internal.
package main

import (
	"context"
	"log"
	"os"

	"github.com/pulumi/pulumi-terraform-bridge/v3/dynamic/internal/shim/run"
	"github.com/pulumi/pulumi-terraform-bridge/v3/pkg/pf/proto"
	"github.com/pulumi/pulumi-terraform-bridge/v3/pkg/pf/tfbridge"
	"github.com/pulumi/pulumi-terraform-bridge/v3/pkg/tfbridge/info"
)

// The version of @pulumi/aws, which the linker sets.
var version string

var resources = map[string]*info.Resource{
	"aws_autoscaling_group":               {Tok: "aws:autoscaling/group:Group"},
	"aws_instance":                        {Tok: "aws:ec2/instance:Instance"},
	"aws_launch_template":                 {Tok: "aws:ec2/launchTemplate:LaunchTemplate"},
	"aws_lb":                              {Tok: "aws:lb/loadBalancer:LoadBalancer"},
	"aws_lb_listener":                     {Tok: "aws:lb/listener:Listener"},
	"aws_lb_target_group":                 {Tok: "aws:lb/targetGroup:TargetGroup"},
	"aws_lb_target_group_attachment":      {Tok: "aws:lb/targetGroupAttachment:TargetGroupAttachment"},
	"aws_route_table":                     {Tok: "aws:ec2/routeTable:RouteTable"},
	"aws_route_table_association":         {Tok: "aws:ec2/routeTableAssociation:RouteTableAssociation"},
	"aws_security_group":                  {Tok: "aws:ec2/securityGroup:SecurityGroup"},
	"aws_subnet":                          {Tok: "aws:ec2/subnet:Subnet"},
	"aws_vpc_security_group_egress_rule":  {Tok: "aws:vpc/securityGroupEgressRule:SecurityGroupEgressRule"},
	"aws_vpc_security_group_ingress_rule": {Tok: "aws:vpc/securityGroupIngressRule:SecurityGroupIngressRule"},
}

var functions = map[string]*info.DataSource{
	"aws_instances": {Tok: "aws:ec2/getInstances:getInstances"},
}

func main() {
	ctx := context.Background()
	terraform, err := run.LocalProvider(ctx, os.Getenv("LAB_TERRAFORM_PROVIDER"))
	if err != nil {
		log.Fatal(err)
	}
	defer terraform.Close()

	provider := info.Provider{
		P:            proto.New(ctx, terraform),
		Name:         "aws",
		Version:      version,
		Resources:    resources,
		DataSources:  functions,
		MetadataInfo: &info.Metadata{},
	}
	provider.SetAutonaming(255, "-")
	tfbridge.Main(ctx, "aws", provider, tfbridge.ProviderMetadata{PackageSchema: []byte(`{"name":"aws"}`)})
}
