// The kubelet of Kubernetes 1.37 or newer, for k0s. k0s passes --containerd, which upstream's kubelet rejects and the
// kubelet of a k0s release accepts. This one hands the value to cAdvisor, whose flag it is.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"strings"

	"k8s.io/component-base/cli"
	_ "k8s.io/component-base/logs/json/register"
	_ "k8s.io/component-base/metrics/prometheus/clientgo"
	_ "k8s.io/component-base/metrics/prometheus/version"
	"k8s.io/kubernetes/cmd/kubelet/app"
)

func main() {
	var arguments []string
	for _, argument := range os.Args[1:] {
		socket, found := strings.CutPrefix(argument, "--containerd=")
		if !found {
			arguments = append(arguments, argument)
		} else if err := flag.Set("containerd", socket); err != nil {
			log.Fatal(err)
		}
	}
	os.Args = append(os.Args[:1], arguments...)
	os.Exit(cli.Run(app.NewKubeletCommand(context.Background())))
}
