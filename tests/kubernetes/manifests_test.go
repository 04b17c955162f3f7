// The manifests of deploy/kubernetes, as a Kubernetes API server takes them: read by its own code, without unknown or
// double fields, filled with its defaults and checked by its rules. And what no server checks: that they fit together.
//
// Run them by `go test -count=1 .`: Go keeps results, and does not see that files outside of its module have changed.
package kubernetes

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	"k8s.io/kubernetes/pkg/api/pod"
	"k8s.io/kubernetes/pkg/apis/apps"
	_ "k8s.io/kubernetes/pkg/apis/apps/install"
	appsrules "k8s.io/kubernetes/pkg/apis/apps/validation"
	"k8s.io/kubernetes/pkg/apis/core"
	_ "k8s.io/kubernetes/pkg/apis/core/install"
	corerules "k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/kubernetes/pkg/apis/policy"
	_ "k8s.io/kubernetes/pkg/apis/policy/install"
	policyrules "k8s.io/kubernetes/pkg/apis/policy/validation"
)

// Where kustomization.yaml puts all that has a namespace.
const namespace = "flotilla"

func read(t *testing.T, name string) []runtime.Object {
	t.Helper()
	file, err := os.Open(filepath.Join("../../deploy/kubernetes", name))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	documents := yaml.NewDocumentDecoder(file)
	var objects []runtime.Object
	for {
		text := make([]byte, 1<<16)
		size, err := documents.Read(text)
		if err == io.EOF {
			return objects
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		objects = append(objects, decode(t, name, text[:size]))
	}
}

func decode(t *testing.T, name string, text []byte) runtime.Object {
	t.Helper()
	decoder := serializer.NewCodecFactory(legacyscheme.Scheme, serializer.EnableStrict).UniversalDecoder()
	object, _, err := decoder.Decode(text, nil, nil)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return object
}

// The pods, which the server checks only when they are made: then each claim is a volume.
func podsOf(set *apps.StatefulSet) *core.PodTemplateSpec {
	template := set.Spec.Template.DeepCopy()
	for _, claim := range set.Spec.VolumeClaimTemplates {
		source := core.VolumeSource{PersistentVolumeClaim: &core.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}}
		template.Spec.Volumes = append(template.Spec.Volumes, core.Volume{Name: claim.Name, VolumeSource: source})
	}
	return template
}

func check(t *testing.T, object runtime.Object) field.ErrorList {
	t.Helper()
	switch o := object.(type) {
	case *core.Namespace:
		return corerules.ValidateNamespace(o)
	case *core.Service:
		o.Namespace = namespace
		// What the server does before it looks.
		if o.Spec.ClusterIP != "" {
			o.Spec.ClusterIPs = []string{o.Spec.ClusterIP}
		}
		return corerules.ValidateServiceCreate(o)
	case *policy.PodDisruptionBudget:
		o.Namespace = namespace
		return policyrules.ValidatePodDisruptionBudget(o, policyrules.PodDisruptionBudgetValidationOptions{})
	case *apps.StatefulSet:
		o.Namespace = namespace
		options := pod.GetValidationOptionsFromPodTemplate(&o.Spec.Template, nil)
		problems := appsrules.ValidateStatefulSet(o, options)
		return append(problems, corerules.ValidatePodTemplateSpec(podsOf(o), field.NewPath("spec", "template"), options)...)
	case *apps.Deployment:
		o.Namespace = namespace
		return appsrules.ValidateDeployment(o, pod.GetValidationOptionsFromPodTemplate(&o.Spec.Template, nil))
	default:
		t.Fatalf("there is no rule here for a %T", object)
		return nil
	}
}

func TestAnAPIServerTakesThem(t *testing.T) {
	for _, name := range []string{"namespace.yaml", "pd.yaml", "store.yaml", "web.yaml"} {
		for _, object := range read(t, name) {
			for _, problem := range check(t, object) {
				t.Errorf("%s: %T: %v", name, object, problem)
			}
		}
	}
}

func TestTheWebServerIsInternalAndRequiresLogin(t *testing.T) {
	objects := read(t, "web.yaml")
	service, budget := objects[0].(*core.Service), objects[1].(*policy.PodDisruptionBudget)
	template := objects[2].(*apps.Deployment).Spec.Template
	server := template.Spec.Containers[0]
	for _, selector := range []map[string]string{service.Spec.Selector, budget.Spec.Selector.MatchLabels} {
		if !labels.SelectorFromSet(selector).Matches(labels.Set(template.Labels)) {
			t.Errorf("%v selects no pods", selector)
		}
	}
	if service.Spec.Type != core.ServiceTypeClusterIP || service.Spec.Ports[0].Port != server.Ports[0].ContainerPort {
		t.Errorf("the service has the type %s and the port %d", service.Spec.Type, service.Spec.Ports[0].Port)
	}
	for _, probe := range []*core.Probe{server.StartupProbe, server.ReadinessProbe, server.LivenessProbe} {
		if probe.HTTPGet.Port.String() != server.Ports[0].Name {
			t.Errorf("a probe uses the port %s", probe.HTTPGet.Port.String())
		}
	}
	// Not in the arguments, which the component tls replaces.
	hasTokens := slices.Contains(server.Command, "--tokens="+server.VolumeMounts[0].MountPath+"/tokens")
	if !hasTokens || template.Spec.Volumes[0].Secret.SecretName != "web-tokens" {
		t.Errorf("%v does not read the secret web-tokens", server.Command)
	}
}

func TestServicesAndBudgetsFindTheirPods(t *testing.T) {
	for _, name := range []string{"pd.yaml", "store.yaml"} {
		objects := read(t, name)
		service, budget, set := objects[0].(*core.Service), objects[1].(*policy.PodDisruptionBudget), objects[2].(*apps.StatefulSet)
		template := set.Spec.Template
		if set.Spec.ServiceName != service.Name {
			t.Errorf("%s: the pods' names are those of service %s, and there is %s", name, set.Spec.ServiceName, service.Name)
		}
		if !labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(template.Labels)) {
			t.Errorf("%s: the service has no pods", name)
		}
		if !labels.SelectorFromSet(budget.Spec.Selector.MatchLabels).Matches(labels.Set(template.Labels)) {
			t.Errorf("%s: the disruption budget has no pods", name)
		}
		ports := map[int32]string{}
		for _, port := range template.Spec.Containers[0].Ports {
			ports[port.ContainerPort] = port.Name
		}
		for _, port := range service.Spec.Ports {
			if ports[port.Port] != port.Name {
				t.Errorf("%s: no container has the port %s, %d", name, port.Name, port.Port)
			}
		}
		for _, probe := range []*core.Probe{template.Spec.Containers[0].ReadinessProbe, template.Spec.Containers[0].LivenessProbe} {
			if probe.HTTPGet.Port.String() != ports[service.Spec.Ports[1].Port] {
				t.Errorf("%s: a probe asks at port %s, which is not the status port", name, probe.HTTPGet.Port.String())
			}
		}
	}
}
