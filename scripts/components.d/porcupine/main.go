// Checks with porcupine whether a recorded history is linearizable. Each key is one register.
//
// Standard input is one JSON object per line, in any order:
//
//	{"id":7,"client":1,"key":"push:a","op":"put","value":"5","call":1000,"return":2400}
//
// An operation is "put", "clear" or "get"; an absent value is the empty register. An operation
// without a return has an unknown outcome: it may take effect at any time after its call, or
// never. Times are integers from a single clock; equal times count as concurrent.
//
// Standard output is one JSON object: the numbers of keys and operations; for each key that is not
// linearizable, the first operations that no valid order can include; and the keys whose check
// timed out.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	ID     int     `json:"id"`
	Client int     `json:"client"`
	Key    string  `json:"key"`
	Op     string  `json:"op"`
	Value  *string `json:"value"`
	Call   int64   `json:"call"`
	Return *int64  `json:"return"`
}

type violation struct {
	Key string `json:"key"`
	// The length of the longest valid order, and the operations that cannot follow it.
	Ordered int   `json:"ordered"`
	Stuck   []int `json:"stuck"`
	// The last operations of that order.
	Last []int `json:"last"`
}

type verdict struct {
	Keys       int         `json:"keys"`
	Operations int         `json:"operations"`
	Illegal    []violation `json:"illegal"`
	Undecided  []string    `json:"undecided"`
}

// The number of operations that are reported from the end of the longest order.
const maxReported = 6

// A register: the state is the value that was put last, or "" if it is empty.
var register = porcupine.Model{
	Init: func() interface{} { return "" },
	Step: func(state, input, _ interface{}) (bool, interface{}) {
		op := input.(operation)
		if op.Op == "get" {
			return state.(string) == valueOf(op), state
		}
		return true, valueOf(op)
	},
}

func valueOf(op operation) string {
	if op.Op == "clear" || op.Value == nil {
		return ""
	}
	return "=" + *op.Value
}

func main() {
	limit := flag.Duration("limit", 60*time.Second, "total time limit for all keys")
	flag.Parse()
	history, err := read(os.Stdin)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(check(history, *limit))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "porcupine:", err)
		os.Exit(2)
	}
}

func read(from io.Reader) (map[string][]operation, error) {
	history := map[string][]operation{}
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 1<<20)
	for line := 1; lines.Scan(); line++ {
		var op operation
		if err := json.Unmarshal(lines.Bytes(), &op); err != nil {
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
		if op.Op != "put" && op.Op != "get" && op.Op != "clear" {
			return nil, fmt.Errorf("line %d: unknown operation %q", line, op.Op)
		}
		if op.Return != nil && *op.Return < op.Call {
			return nil, fmt.Errorf("line %d: operation %d returns before its call", line, op.ID)
		}
		history[op.Key] = append(history[op.Key], op)
	}
	return history, lines.Err()
}

func check(history map[string][]operation, limit time.Duration) verdict {
	result := verdict{Keys: len(history), Illegal: []violation{}, Undecided: []string{}}
	until := time.Now().Add(limit)
	keys := make([]string, 0, len(history))
	for key, ops := range history {
		keys = append(keys, key)
		result.Operations += len(ops)
	}
	sort.Strings(keys)
	for _, key := range keys {
		left := time.Until(until)
		// porcupine treats a timeout of 0 as unlimited.
		if left <= 0 {
			result.Undecided = append(result.Undecided, key)
			continue
		}
		ops := relevant(history[key])
		switch porcupine.CheckOperationsTimeout(register, ops, left) {
		case porcupine.Illegal:
			result.Illegal = append(result.Illegal, explain(key, ops, left))
		case porcupine.Unknown:
			result.Undecided = append(result.Undecided, key)
		}
	}
	return result
}

// Drops operations that cannot affect the result but dominate the search time: a get without a
// response, and a put of unknown outcome whose value was never read. If a valid order with such a
// put exists, so does one without it, because no get lies between it and the next write.
// Conversely, the put can always be placed last.
func relevant(ops []operation) []porcupine.Operation {
	seen := map[string]bool{}
	for _, op := range ops {
		if op.Op == "get" && op.Return != nil {
			seen[valueOf(op)] = true
		}
	}
	kept := make([]porcupine.Operation, 0, len(ops))
	for _, op := range ops {
		end := int64(math.MaxInt64)
		if op.Return != nil {
			end = *op.Return
		} else if op.Op == "get" || op.Op == "put" && !seen[valueOf(op)] {
			continue
		}
		kept = append(kept, porcupine.Operation{
			ClientId: op.Client, Input: op, Call: op.Call, Return: end,
		})
	}
	return kept
}

// Finds the longest valid order, and the operations that must come next but cannot.
func explain(key string, ops []porcupine.Operation, limit time.Duration) violation {
	found := violation{Key: key, Stuck: []int{}, Last: []int{}}
	_, info := porcupine.CheckOperationsVerbose(register, ops, limit)
	var longest []porcupine.Operation
	for _, orders := range info.PartialLinearizationsOperations() {
		for _, order := range orders {
			if len(order) > len(longest) {
				longest = order
			}
		}
	}
	ordered := map[int]bool{}
	for n, op := range longest {
		id := op.Input.(operation).ID
		ordered[id] = true
		if n >= len(longest)-maxReported {
			found.Last = append(found.Last, id)
		}
	}
	found.Ordered = len(longest)
	// The remaining operation that returns first must precede all operations that were called later.
	first := int64(math.MaxInt64)
	for _, op := range ops {
		if !ordered[op.Input.(operation).ID] && op.Return < first {
			first = op.Return
		}
	}
	for _, op := range ops {
		id := op.Input.(operation).ID
		if !ordered[id] && op.Call <= first && op.Return != math.MaxInt64 {
			found.Stuck = append(found.Stuck, id)
		}
	}
	return found
}
