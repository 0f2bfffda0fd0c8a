package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// A register holds 0 until its row is inserted. No two writes have the same value.
type input struct {
	key            int
	isRead         bool
	expected, next int64
}

// found is the value that a read or a failed condition reported, unless it isBlind.
type output struct {
	isUnknown, isApplied, isBlind bool
	found                         int64
}

var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		var byKey [][]porcupine.Operation
		for _, operation := range history {
			key := operation.Input.(input).key
			for len(byKey) <= key {
				byKey = append(byKey, nil)
			}
			byKey[key] = append(byKey[key], operation)
		}
		return byKey
	},
	Init: func() any { return int64(0) },
	Step: func(state, given, seen any) (bool, any) {
		value, in, out := state.(int64), given.(input), seen.(output)
		if !in.isRead && value == in.expected {
			return out.isUnknown || out.isApplied, in.next
		}
		return out.isUnknown || (!out.isApplied && (out.isBlind || out.found == value)), value
	},
}

// withStaleRead makes one read return a value that was replaced before the read began.
func withStaleRead(history []porcupine.Operation) ([]porcupine.Operation, error) {
	planted := append([]porcupine.Operation{}, history...)
	for _, write := range history {
		in := write.Input.(input)
		if !write.Output.(output).isApplied || in.expected == 0 {
			continue
		}
		for index, read := range history {
			if one := read.Input.(input); one.isRead && one.key == in.key && read.Call > write.Return {
				planted[index].Output = output{found: in.expected}
				return planted, nil
			}
		}
	}
	return nil, fmt.Errorf("the history has no read after a write")
}

func check(history []porcupine.Operation) error {
	if verdict := porcupine.CheckOperationsTimeout(registers, history, time.Minute); verdict != porcupine.Ok {
		return fmt.Errorf("Porcupine's verdict on the history is %s", verdict)
	}
	planted, err := withStaleRead(history)
	if err != nil {
		return err
	}
	if verdict := porcupine.CheckOperationsTimeout(registers, planted, time.Minute); verdict != porcupine.Illegal {
		return fmt.Errorf("Porcupine's verdict on a planted stale read is %s", verdict)
	}
	return nil
}

// judge gives Porcupine's verdict on a history that homes.mjs has recorded.
func judge(recorded io.Reader) porcupine.CheckResult {
	var rows []struct {
		Key                                 int
		Outcome                             string
		Expected, Next, Found, Call, Return int64
	}
	must(json.NewDecoder(recorded).Decode(&rows))
	var history []porcupine.Operation
	for _, row := range rows {
		in := input{key: row.Key, isRead: row.Outcome == "read", expected: row.Expected, next: row.Next}
		out := output{isUnknown: row.Outcome == "unknown", isApplied: row.Outcome == "applied", isBlind: !in.isRead, found: row.Found}
		if out.isUnknown {
			row.Return = math.MaxInt64
		}
		history = append(history, porcupine.Operation{Input: in, Call: row.Call, Output: out, Return: row.Return})
	}
	return porcupine.CheckOperationsTimeout(registers, history, time.Minute)
}
