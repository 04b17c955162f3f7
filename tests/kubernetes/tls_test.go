// The manifests with the component tls, as kustomize puts them together.
package kubernetes

import (
	"bytes"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kubernetes/pkg/apis/apps"
	"k8s.io/kubernetes/pkg/apis/core"
	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"
)

// What `kubectl apply -k deploy/kubernetes` sends once the line of the component is no comment any more.
func renderWithTLS(t *testing.T) []runtime.Object {
	t.Helper()
	files := filesys.MakeFsInMemory()
	if err := files.MkdirAll("/"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"kustomization.yaml", "namespace.yaml", "pd.yaml", "store.yaml", "web.yaml",
		"tls/kustomization.yaml", "tls/pd.yaml", "tls/store.yaml", "tls/web.yaml"} {
		text, err := os.ReadFile(path.Join("../../deploy/kubernetes", name))
		if err != nil {
			t.Fatal(err)
		}
		text = bytes.Replace(text, []byte("\n# components: [tls]\n"), []byte("\ncomponents: [tls]\n"), 1)
		if err := files.WriteFile("/"+name, text); err != nil {
			t.Fatal(err)
		}
	}
	resources, err := krusty.MakeKustomizer(krusty.MakeDefaultOptions()).Run(files, "/")
	if err != nil {
		t.Fatal(err)
	}
	var objects []runtime.Object
	for _, resource := range resources.Resources() {
		objects = append(objects, decode(t, resource.CurId().String(), []byte(resource.MustYaml())))
	}
	return objects
}

func TestAnAPIServerTakesThemWithTLS(t *testing.T) {
	for _, object := range renderWithTLS(t) {
		for _, problem := range check(t, object) {
			t.Errorf("%T: %v", object, problem)
		}
	}
}

// The secret whose key the file is; "" when there is none.
func secretOf(pod core.PodSpec, file string) string {
	for _, mount := range pod.Containers[0].VolumeMounts {
		if path.Dir(file) != mount.MountPath || !slices.Contains([]string{"ca.crt", "tls.crt", "tls.key"}, path.Base(file)) {
			continue
		}
		for _, volume := range pod.Volumes {
			if volume.Name == mount.Name && volume.Secret != nil {
				return volume.Secret.SecretName
			}
		}
	}
	return ""
}

func TestServersHaveTLS(t *testing.T) {
	servers := 0
	for _, object := range renderWithTLS(t) {
		var pod core.PodSpec
		prefix, options := "--security.", 3
		switch o := object.(type) {
		case *apps.StatefulSet:
			pod = o.Spec.Template.Spec
		case *apps.Deployment:
			pod, prefix, options = o.Spec.Template.Spec, "--https-", 2
		default:
			continue
		}
		servers++
		server := pod.Containers[0]
		if len(server.Args) != options {
			t.Errorf("%s: has the options %v, and not the %d of TLS", server.Name, server.Args, options)
		}
		for _, option := range server.Args {
			name, file, _ := strings.Cut(option, "=")
			if !strings.HasPrefix(name, prefix) || secretOf(pod, file) != server.Name+"-tls" {
				t.Errorf("%s: %s names no file of the secret %s-tls", server.Name, option, server.Name)
			}
		}
		for _, variable := range server.Env {
			if strings.HasPrefix(variable.Name, "FLOTILLA_") && secretOf(pod, variable.Value) != "admin-tls" {
				t.Errorf("%s: %s is no file of the secret admin-tls", server.Name, variable.Name)
			}
		}
		for _, probe := range []*core.Probe{server.StartupProbe, server.ReadinessProbe, server.LivenessProbe} {
			// The pages that take no certificate: common/tls/access.cc.
			isOpen := slices.Contains([]string{"/health", "/ready", "/ping"}, probe.HTTPGet.Path)
			if probe.HTTPGet.Scheme != core.URISchemeHTTPS || !isOpen {
				t.Errorf("%s: a probe asks for %s by %s", server.Name, probe.HTTPGet.Path, probe.HTTPGet.Scheme)
			}
		}
	}
	if servers != 3 {
		t.Errorf("there are %d sets of servers", servers)
	}
}
