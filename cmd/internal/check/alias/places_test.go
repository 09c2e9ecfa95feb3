package alias

import "testing"

// The results of functionName must not change, because users' accept lists contain them.
func TestFunctionName(t *testing.T) {
	for symbol, want := range map[string]string{
		"example.org/relay.(*Topic).validate.func2.1": "relay.(*Topic).validate",
		"example.org/api/v2.Register[...].func1":      "api.Register",
		"example.org/api/v2_test.TestRegister":        "api_test.TestRegister",
		"example.org/api/v2/codec.Encode":             "codec.Encode",
		"gopkg.in/yaml%2ev3.Marshal":                  "yaml.Marshal",
	} {
		if got := functionName(frame{function: symbol}); got != want {
			t.Errorf("%s: got %s, want %s", symbol, got, want)
		}
	}
}
