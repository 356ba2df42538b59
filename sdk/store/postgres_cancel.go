package store

import (
	"database/sql"
	"errors"
	"reflect"
)

// PostgreSQL reports a canceled wait for a standby as a success with a warning, and database/sql hides warnings. pgx passes them to a
// callback, which can only be set before a connection opens. The program opens the pool and brings the driver, so this file reaches the
// callback by reflection. test/postgres fails if a release of pgx moves it.

// showWarningsSQL is an expression that lets the client get the transaction's warnings.
const showWarningsSQL = `set_config('client_min_messages', 'warning', true)`

var errCommitCanceled = errors.New("the commit was canceled while it waited for a standby, so a failover could lose it")

// failIfCanceled runs a statement on conn, and returns errCommitCanceled if the statement succeeds without its wait for a standby.
func failIfCanceled(conn *sql.Conn, statement func() error) error {
	callback, found := noticeCallbackOf(conn)
	if !found {
		return statement()
	}

	isCanceled := false
	original := reflect.ValueOf(callback.Interface())
	callback.Set(reflect.MakeFunc(callback.Type(), func(args []reflect.Value) []reflect.Value {
		notice := args[len(args)-1].Elem()
		if notice.FieldByName("Routine").String() == "SyncRepWaitForLSN" { // unlike the message, this is never translated
			isCanceled = true
		}
		if original.IsNil() {
			return nil
		}
		return original.Call(args)
	}))
	defer callback.Set(original)

	err := statement()
	if err == nil && isCanceled {
		return errCommitCanceled
	}
	return err
}

// noticeCallbackOf returns the settable field Conn().PgConn().runtime.OnNotice of a connection of pgx. Each has a runtime of its own.
func noticeCallbackOf(conn *sql.Conn) (callback reflect.Value, found bool) {
	_ = conn.Raw(func(driverConn any) error {
		pgConn := resultOf(reflect.ValueOf(driverConn).MethodByName("Conn"))
		if pgConn.IsValid() {
			pgConn = resultOf(pgConn.MethodByName("PgConn"))
		}
		runtime := fieldOf(pgConn, "runtime")
		if runtime.Kind() == reflect.Pointer {
			callback = fieldOf(reflect.NewAt(runtime.Type().Elem(), runtime.UnsafePointer()), "OnNotice")
		}
		return nil
	})
	return callback, callback.Kind() == reflect.Func
}

// resultOf calls a getter. It returns the zero Value for any other method, and for none.
func resultOf(method reflect.Value) reflect.Value {
	if !method.IsValid() || method.Type().NumIn() != 0 || method.Type().NumOut() != 1 {
		return reflect.Value{}
	}
	return method.Call(nil)[0]
}

// fieldOf returns a field of the struct that pointer points to, or the zero Value if there is none.
func fieldOf(pointer reflect.Value, name string) reflect.Value {
	if pointer.Kind() != reflect.Pointer || pointer.Elem().Kind() != reflect.Struct {
		return reflect.Value{}
	}
	return pointer.Elem().FieldByName(name)
}
